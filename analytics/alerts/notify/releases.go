package notify

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/analytics/report/display"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/releases"
)

// announcedPrefix, followed by a package ID, names the secret that lists the news already announced, with their times. The secret
// belongs to no subscription, so new subscribers get no old news.
const announcedPrefix = "announced/"

// IsAnnouncement reports whether a secret of the catalog records which news about releases were sent.
func IsAnnouncement(secret *catalog.Secret) bool {
	return strings.HasPrefix(secret.Name, announcedPrefix)
}

// newsAge is the age beyond which news isn't announced. When a project's releases are read for the first time, they may come with
// advisories that are years old.
const newsAge = 30 * day

// news is something that happened to a release.
type news struct {
	key         string // unique among the news of one package
	at          time.Time
	kind        Kind
	title, text string
	replaced    *releases.Replacement // if set, title and text are filled in later, because they need a statistics query
}

// newsOf returns what happened to the releases of a package after the given time. Withdrawals and confirmations come first.
func (s *Service) newsOf(p *catalog.Package, since time.Time) (list []news) {
	all := decisionNews(p)
	for _, known := range s.opts.Releases.Of(p) {
		for _, r := range known.Unconfirmed() {
			key := fmt.Sprint(r.Release.Tag, " ", r.File.Name, " ", r.File.SHA256, " ", r.File.Replaced.Unix())
			all = append(all, news{key: key, at: r.File.Replaced, kind: kindFileReplaced, replaced: &r})
		}

		advisories, _ := known.Advisories()
		all = append(all, advisoryNews(p, advisories)...)
	}

	for _, n := range all {
		n.key = string(n.kind) + " " + n.key
		if !n.at.After(since) {
			continue
		}

		isListed := slices.ContainsFunc(list, func(other news) bool { return other.key == n.key })
		if !isListed {
			list = append(list, n)
		}
	}
	return list
}

// decisionNews returns the withdrawals and confirmations of a package. Each withdrawal also yields an item for its undoing, whose
// time is zero while the withdrawal is in force.
func decisionNews(p *catalog.Package) (list []news) {
	add := func(kind Kind, at time.Time, by, what, done, text string) {
		list = append(list, news{
			key: fmt.Sprint(what, " ", at.UnixNano()), at: at, kind: kind, title: what + " " + done + ".",
			text: "By " + cmp.Or(by, "an operator") + " on " + formatTime(at) + ". " + text,
		})
	}

	for _, w := range p.Withdrawn {
		add(kindWithdrawal, w.At, w.By, w.Version, "was withdrawn", "Its downloads are refused. Reason: "+w.Reason)
		add(kindWithdrawalUndone, w.UndoneAt, w.UndoneBy, w.Version, "is no longer withdrawn", "It can be downloaded again. It was withdrawn for this reason: "+w.Reason)
	}
	for _, f := range p.Confirmed {
		add(kindFileConfirmed, f.At, f.By, f.File+" of "+f.Version, "was confirmed", "Install scripts accept its new content, with the SHA-256 "+f.SHA256+".")
	}
	return list
}

// advisoryNews returns the advisories that were published after a package was created. An advisory with several entries appears
// once per entry, each time with the versions of all its entries.
func advisoryNews(p *catalog.Package, advisories []catalog.Advisory) (list []news) {
	for _, a := range advisories {
		if !a.Published.After(p.CreatedAt) || strings.EqualFold(a.Affected, "none") {
			continue
		}

		text := a.Summary + "\n"
		for _, entry := range advisories {
			if entry.ID == a.ID {
				text += "\nAffected: " + cmp.Or(entry.Affected, "unknown") + ". Fixed in: " + cmp.Or(entry.Fixed, "not specified") + "."
			}
		}
		text = strings.TrimSpace(text + "\n" + a.URL)

		list = append(list, news{key: a.ID, at: a.Published, kind: kindAdvisory, title: "new security advisory " + a.ID + ".", text: text})
	}
	return list
}

func formatTime(t time.Time) string { return t.UTC().Format("2 January 2006, 15:04 MST") }

// DescribeReplaced returns a title saying that a file was replaced, and details about the time and the effect. Events record a
// version but no file name, so the details count the downloads of the whole version, if statistics are available.
func (s *Service) DescribeReplaced(ctx context.Context, p *catalog.Package, r releases.Replacement) (title, detail string) {
	version := r.Release.Version()
	title = r.File.Name + " of " + version + " was replaced after its release."
	detail = "It changed on " + formatTime(r.File.Replaced) + ". "

	totals, err := s.opts.Reports.Totals(ctx, report.Query{
		Owner: p.Owner, PackageID: p.ID, From: r.File.Replaced, To: s.opts.Now(),
		Filters: []report.Filter{{Dimension: report.ByVersion, Values: []string{version, "v" + version, r.Release.Tag}}},
	})
	if err == nil {
		detail += "This version has had " + display.Plural(totals.Downloads, "download", "downloads") + " since. "
	}

	return title, detail + "Install scripts refuse the file until an admin confirms it."
}

// announce queues messages about the packages and release lists that changed after the catalog version "done". It returns the
// catalog version up to which everything has been announced.
func (s *Service) announce(ctx context.Context, term, done uint64) uint64 {
	view := s.opts.View()
	next := view.Version()
	if next == done {
		return done
	}

	changed := map[releases.Project]bool{}
	for secret := range view.Secrets(catalog.ReleaseLists) {
		if secret.Version > done {
			changed[releases.Project(strings.TrimPrefix(secret.Name, catalog.ReleaseLists))] = true
		}
	}
	hasChangedList := func(p *catalog.Package) bool {
		return len(changed) > 0 && slices.ContainsFunc(releases.Products(p), func(o releases.Product) bool { return changed[o.Project] })
	}

	for p := range view.Packages() {
		if p.Version <= done && !hasChangedList(p) {
			continue
		}
		if err := s.announceNews(ctx, term, p); err != nil {
			s.logger.Debug("news about releases not stored; trying again", "package", p.ID, "err", err)
			next = done
		}
	}

	// Forget what was announced about deleted packages.
	for secret := range view.Secrets(announcedPrefix) {
		if view.Package(strings.TrimPrefix(secret.Name, announcedPrefix)) == nil {
			_, _ = s.opts.ProposeAs(ctx, term, s.command(deletion(secret.ID))) // repeated after the next change
		}
	}
	return next
}

var errMoreNews = errors.New("more messages than a subscription can keep")

// announceNews adds the news of a package to the pending messages of its recipients. The same command marks the news as announced,
// so that a later leader doesn't repeat it.
func (s *Service) announceNews(ctx context.Context, term uint64, p *catalog.Package) error {
	view := s.opts.View()
	since := s.opts.Now().Add(-newsAge)
	list := s.newsOf(p, since)
	if len(list) == 0 {
		return nil
	}

	record, announced, err := s.readAnnounced(view, p)
	if err != nil {
		return err
	}
	list = slices.DeleteFunc(list, func(n news) bool { return !announced[n.key].IsZero() })
	if len(list) == 0 {
		return nil
	}

	// Announce only as many items as fit in every recipient's queue; the rest wait. Recipients whose last delivery failed
	// don't count toward this limit, so that they can't delay the others.
	recipients, _ := s.recipients(view, p, s.list(""))
	recipients = onePerDestination(recipients)
	var more error
	for _, sub := range recipients {
		room := max(0, maxPending-len(sub.Pending))
		if sub.Problem == "" && len(list) > room {
			list = list[:room]
			more = errMoreNews
		}
	}
	if len(list) == 0 {
		return more
	}

	maps.DeleteFunc(announced, func(_ string, at time.Time) bool { return at.Before(since) })
	for _, n := range list {
		announced[n.key] = n.at
		s.addPendingNews(ctx, p, n, recipients)
	}

	return errors.Join(s.storeAnnounced(ctx, term, record, announced, recipients), more)
}

// readAnnounced returns the secret that records a package's announced news, and the time of each item by key. If no such secret
// is stored, it returns a new, empty secret.
func (s *Service) readAnnounced(view *catalog.View, p *catalog.Package) (record *catalog.Secret, announced map[string]time.Time, err error) {
	name := announcedPrefix + p.ID
	announced = map[string]time.Time{}

	record = view.SecretByName(name)
	if record == nil {
		return &catalog.Secret{ID: catalog.NewID(), Name: name}, announced, nil
	}

	err = s.open(view, record, &announced)
	return record, announced, err
}

// addPendingNews gives each recipient a message about the news, with an ID of its own.
func (s *Service) addPendingNews(ctx context.Context, p *catalog.Package, n news, recipients []*Subscription) {
	if n.replaced != nil {
		n.title, n.text = s.DescribeReplaced(ctx, p, *n.replaced)
	}

	about := subject{name: display.PackageName(p), path: display.ReleasesPath(p)}
	for _, sub := range recipients {
		m := newMessage(n.kind, about, s.opts.Now())
		m.Title = about.name + ": " + n.title
		m.Text = n.text
		sub.Pending = append(sub.Pending, m)
	}
}

// recipients selects the subscriptions that cover p, and adds an automatic subscription for each unsubscribed owner whom e-mail
// can reach. unreached lists the names of the remaining owners.
func (s *Service) recipients(view *catalog.View, p *catalog.Package, among []*Subscription) (list []*Subscription, unreached []string) {
	for _, sub := range among {
		about, ok := sub.subject(view)
		if !ok || !sub.Confirmed || view.IsDisabled(sub.UserID) {
			continue
		}

		coversOwner := about.packageID == "" && sub.SegmentID == "" && about.owner == p.Owner
		if about.packageID == p.ID || coversOwner {
			list = append(list, sub)
		}
	}

	for _, user := range ownersOf(view, p) {
		isSubscribed := slices.ContainsFunc(list, func(sub *Subscription) bool { return sub.UserID == user.ID })
		if isSubscribed {
			continue
		}

		if sub := s.automatic(view, user.ID); sub != nil {
			sub.PackageID = p.ID
			list = append(list, sub)
		} else {
			unreached = append(unreached, user.Name)
		}
	}
	return list, unreached
}

// automatic returns a new subscription for a user's e-mail address, without a subject, or nil if no mail can reach the user.
func (s *Service) automatic(view *catalog.View, userID string) *Subscription {
	login := view.Login(userID)
	if !s.SendsMail() || login == nil || login.Email == "" {
		return nil
	}
	return &Subscription{ID: catalog.NewID(), UserID: userID, Channel: Email, Address: login.Email, Confirmed: true, Automatic: true}
}

// ownersOf returns the users who own a package and aren't disabled.
func ownersOf(view *catalog.View, p *catalog.Package) []*catalog.User {
	users := []*catalog.User{view.UserByName(p.Owner)}

	org := view.Organization(p.Owner)
	if org != nil {
		for m := range view.MembershipsOf(org.ID) {
			users = append(users, view.User(m.UserID))
		}
	}

	for permission := range view.PermissionsOf(p.ID) {
		user := view.User(permission.UserID)
		if !slices.Contains(users, user) {
			users = append(users, user)
		}
	}

	return slices.DeleteFunc(users, func(u *catalog.User) bool {
		return u == nil || view.IsDisabled(u.ID) || view.PackageRole(u.ID, p) != catalog.RoleOwner
	})
}

// Unreached returns the names of a package's owners who get no messages about its releases.
func (s *Service) Unreached(p *catalog.Package) []string {
	view := s.opts.View()
	var own []*Subscription
	for _, user := range ownersOf(view, p) {
		own = append(own, s.Of(user.ID)...)
	}

	_, names := s.recipients(view, p, own)
	return names
}
