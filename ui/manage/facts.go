package manage

import (
	"cmp"
	"slices"
	"strings"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/catalog/document"
)

// factsOf returns the fields of two versions of a package or collection as text, for [differences]. It takes the fields from the
// catalog file format, so that new settings are included automatically.
func factsOf[T any](saved, edited *T) (now, yours []fact) {
	var keys []string
	textsOf := func(object *T) map[string]string {
		texts := map[string]string{}
		for _, setting := range document.Settings(object) {
			texts[setting.Key] = setting.Text
			if !slices.Contains(keys, setting.Key) {
				keys = append(keys, setting.Key)
			}
		}
		return texts
	}
	savedTexts, editedTexts := textsOf(saved), textsOf(edited)

	for _, key := range keys {
		label := cmp.Or(keyLabels[key], strings.ToUpper(key[:1])+strings.ReplaceAll(key[1:], "_", " "))
		was, is := savedTexts[key], editedTexts[key]

		// Catalog files omit boolean settings that are false.
		switch {
		case was == "true" && is == "":
			was, is = "yes", "no"
		case was == "" && is == "true":
			was, is = "no", "yes"
		}
		now, yours = append(now, fact{label, was}), append(yours, fact{label, is})
	}
	return now, yours
}

// keyLabels has the keys for which forms use other words.
var keyLabels = map[string]string{
	"short_description": "Description", "long_description": "About", "first_match": "Routes are tried in their order",
	"backend_registry": "Registry", "backend_domain": "Registry", "repository_name": "Repository", "public_domain": "Domain",
	"always_proxy": "Always proxied", "plain_http": "Plain HTTP", "repository_url": "Package index", "token_hashes": "Accepted tokens",
	"listed": "Shown on the front page",
	"apt":    "apt repository", "rpm": "rpm repository", "latest_of_host": "Always follow the host", "installation_id": "Installation ID",
}

// isCreatedFrom reports whether a saved package equals the new package that a form sent, apart from the fields that saving fills in.
func isCreatedFrom(saved, sent *catalog.Package) bool {
	p := *sent
	p.ID, p.Notes, p.Withdrawn = saved.ID, saved.Notes, saved.Withdrawn // a recreated package inherits these
	if p.Installer != nil && saved.Installer != nil {
		p.Installer = new(*p.Installer)
		p.Installer.Main = saved.Installer.Main
	}
	return len(differences(factsOf(saved, &p))) == 0
}
