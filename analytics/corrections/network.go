package corrections

import (
	"cmp"

	"github.com/tallygate/tallygate/analytics/enrich/geo"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/event"
	"github.com/tallygate/tallygate/routing/event/useragent"
)

// labelNetwork sets the type and the company that follow from an event's ASN, and the sender that follows from the type.
func (r *Rules) labelNetwork(e *event.Event) {
	mayFollowASN := e.NetworkSource == "" || e.NetworkSource == event.FromList || e.NetworkSource == event.FromCatalog
	if e.ASN == 0 || !mayFollowASN {
		return
	}

	found := geo.Result{ASN: e.ASN, Organization: e.NetworkOwner, Domain: e.CompanyDomain}
	if e.NetworkSource == event.FromCatalog && e.Company != e.NetworkOwner {
		found.Domain = "" // the domain belongs to the company of an earlier catalog entry, which may have been wrong
	}

	// Events of 0.3.0 and older don't record the source of their network type. Medium confidence identifies the built-in list,
	// because no other source used it.
	followsList := e.NetworkSource != "" || e.Confidence == string(catalog.Medium)
	recordedType := e.NetworkType
	if entry := r.networks[e.ASN]; entry != nil {
		Override(e, entry, &found)
	} else {
		kind, company, domain, confidence := found.Network()
		fillsUnknownType := recordedType == "" && kind != ""
		if followsList || fillsUnknownType {
			e.NetworkType, e.Company, e.CompanyDomain, e.Confidence = kind, company, domain, confidence
		}
	}

	if e.NetworkType != recordedType && senderFollows(*e, recordedType) {
		e.Sender = useragent.Sender(e)
	}
}

// senderFollows reports whether an event's sender may be recomputed: the sender is empty, or equals the value derived from the
// event's other fields and its recorded network type. An imported event may state its own sender, which must not be overwritten.
func senderFollows(e event.Event, recordedType string) bool {
	e.NetworkType = recordedType
	return e.Sender == "" || e.Sender == useragent.Sender(&e)
}

// Override sets an event's network type and company from a catalog entry. found is the result from the network databases, which
// supplies the company if an entry for an ASN names none.
func Override(e *event.Event, entry *catalog.Network, found *geo.Result) {
	e.NetworkType, e.Company, e.CompanyDomain, e.Confidence = string(entry.Type), entry.Company, entry.Domain, ""
	if entry.CIDR == "" && entry.Type.Tells() && entry.Company == "" { // take name and domain together, so that they match
		e.Company, e.CompanyDomain = found.Organization, found.Domain
	}
	if e.Company != "" {
		e.Confidence = string(cmp.Or(entry.Confidence, catalog.High))
	}
}

// Relabels reports whether the rules would change the network type or company of rows with the same network fields as e. It modifies e.
func (r *Rules) Relabels(e *event.Event, recorded string) bool {
	before := judgedOf(e)
	r.Judge(e, "", recorded)

	after := judgedOf(e)
	after.Version, after.Sender = before.Version, before.Sender // these depend on other fields
	return after != before
}
