package variables

import (
	"strings"

	"github.com/tallygate/tallygate/cluster/lib/items"
)

// clickIDs are query parameters by which advertisers, newsletters and trackers mark a
// single click or reader. They identify people, and make one page look like many, so they
// are not recorded.
var clickIDs = map[string]bool{
	"fbclid": true, "igsh": true, "igshid": true, // Meta
	"gclid": true, "gclsrc": true, "dclid": true, "gbraid": true, "wbraid": true, "_gl": true, "srsltid": true, // Google
	"msclkid": true, "cvid": true, // Microsoft
	"twclid": true, "ttclid": true, "li_fat_id": true, "epik": true, "sccid": true, "rdt_cid": true, // X, TikTok, LinkedIn, Pinterest, Snapchat, Reddit
	"yclid": true, "ysclid": true, "_openstat": true, // Yandex
	"mc_eid": true, "mkt_tok": true, "vero_id": true, "vero_conv": true, "_kx": true, "ml_subscriber": true, "ml_subscriber_hash": true, // newsletters
	"__s": true, "_bhlid": true, "ck_subscriber_id": true, "bsft_uid": true, "bsft_clkid": true, "dm_i": true, "elqtrackid": true, // newsletters, too
	"_hsenc": true, "_hsmi": true, "__hssc": true, "__hstc": true, "__hsfp": true, "hsctatracking": true, // HubSpot
	"oly_anon_id": true, "oly_enc_id": true, "rb_clickid": true, "s_cid": true, "wickedid": true, "irclickid": true, "ef_id": true,
	"_branch_match_id": true, "cjevent": true, "mibextid": true, "qclid": true, "tblci": true, "unicorn_click_id": true,

	// Google and HubSpot add these to each click on an ad.
	"gad_source": true, "gad_campaignid": true,
	"hsa_acc": true, "hsa_ad": true, "hsa_cam": true, "hsa_grp": true, "hsa_kw": true, "hsa_la": true,
	"hsa_mt": true, "hsa_net": true, "hsa_ol": true, "hsa_src": true, "hsa_tgt": true, "hsa_ver": true,

	// Web analytics tools use these parameters to pass a visitor's ID to other domains. Such an ID lasts for years.
	"_ga": true, "_gid": true, "_gac": true, "_gcl_au": true, "_gcl_aw": true, // Google
	"__utma": true, "__utmb": true, "__utmc": true, "__utmk": true, "__utmv": true, "__utmx": true, "__utmz": true, // Google, before 2014
	"pk_vid": true, "_pk_id": true, // Matomo
	"ajs_aid": true, "ajs_uid": true, "ajs_anonymous_id": true, "ajs_user_id": true, // Segment and RudderStack
	"ampdeviceid": true, "ampsessionid": true, "amp_device_id": true, // Amplitude
	"adobe_mc": true, "adobe_aa_vid": true, "s_vi": true, "_sp": true, "ph_distinct_id": true, // Adobe, Snowplow, PostHog
	"_fbp": true, "_fbc": true, "_uetvid": true, "_uetsid": true, "_ym_uid": true, "hubspotutk": true, // Meta, Microsoft, Yandex, HubSpot
}

func isClickID(name string) bool {
	name = items.List(name)
	name = name[strings.LastIndexAny(name, ".;")+1:]                          // as in cookies._ga, and after &amp;
	return clickIDs[strings.ToLower(name)] || strings.HasPrefix(name, "_ga_") // Google uses a different suffix for each website
}

// WithoutClickIDs removes the identifiers of clicks from a URL, and leaves the rest as it was written.
func WithoutClickIDs(address string) string {
	return WithoutParameters(address, func(name, _ string) bool { return isClickID(name) })
}
