package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"path"
	"slices"
	"strings"

	"github.com/tallygate/tallygate/cluster/lib/slicesx"
	"github.com/tallygate/tallygate/node/api"
)

// entryPath returns the API path that reads and writes the target with the keys of the catalog file.
func (t *target) entryPath() string {
	all := "/v1/entries/" + url.PathEscape(t.words[0]) + "/" + t.kind.section
	if !t.one {
		return all
	}
	return all + "/" + path.Base(t.path)
}

// withEntry returns the fields of an object together with its keys in the catalog file, such as a package's
// domains and routes.
func (c *remote) withEntry(ctx context.Context, t target, value any) (map[string]any, error) {
	fields, _ := value.(map[string]any)
	if t.kind.section == "" {
		return fields, nil
	}

	var entry api.Entry
	err := c.ask(ctx, http.MethodGet, t.entryPath(), nil, nil, &entry)
	if err != nil {
		return nil, t.missed(err)
	}

	all := map[string]any{}
	maps.Copy(all, entry.Keys)
	maps.Copy(all, fields)
	if entry.DefaultHost != "" {
		all["default_host"] = entry.DefaultHost
	}
	return all, nil
}

// shownAddresses is how many addresses of a package fit in a table.
const shownAddresses = 3

// printWithAddresses prints one object. The table of a package gets a last column with its addresses, unless they
// can't be read: the token may only write.
func (c *remote) printWithAddresses(ctx context.Context, o output, w io.Writer, t target, value any) error {
	fields, isObject := value.(map[string]any)
	if !isObject || o.Output != "table" || t.kind.section != "packages" {
		return o.print(w, t.kind, value)
	}

	var entry api.Entry
	t.one, t.path = true, t.kind.at([]string{t.words[0], cell(fields, "id")})
	if err := c.ask(ctx, http.MethodGet, t.entryPath(), nil, nil, &entry); err != nil || len(entry.Addresses) == 0 {
		return o.print(w, t.kind, value)
	}
	if len(entry.Addresses) > shownAddresses {
		entry.Addresses = append(entry.Addresses[:shownAddresses], "…")
	}

	wider := *t.kind
	wider.columns = append(slices.Clone(wider.columns), "addresses")
	wider.brief = strings.Replace(wider.brief, "address", "addresses", 1)
	fields["addresses"] = strings.Join(entry.Addresses, ", ")
	return o.print(w, &wider, fields)
}

// writeEntry creates or updates an object with keys of the catalog file, and returns it as get does.
func (c *remote) writeEntry(ctx context.Context, method string, t target, fields map[string]any) (any, error) {
	var entry api.Entry
	err := c.ask(ctx, method, t.entryPath(), nil, api.EntryBody{Keys: asKeys(fields)}, &entry)
	switch refused, _ := errors.AsType[*api.Error](err); {
	case refused != nil && refused.Code == api.CodeUnknownKey:
		return nil, usage("%s: %s", t.kind.names[0], refused.Message)
	case refused != nil && len(refused.Errors) > 0:
		return nil, errors.New(slicesx.Join(refused.Errors, "\n", api.FieldError.String))
	case err != nil:
		return nil, t.missed(err)
	}

	t.one, t.path = true, t.kind.at([]string{t.words[0], entry.ID})
	value, _, err := c.object(ctx, http.MethodGet, t.path, nil, nil, "")
	if err != nil {
		return nil, err
	}
	return c.withEntry(ctx, t, value)
}

// asKeys returns fields in the form of the catalog file, where that differs from the API's.
func asKeys(fields map[string]any) map[string]any {
	keys := maps.Clone(fields)
	if pkg, ok := keys["package"].(map[string]any); ok {
		keys["package_id"] = pkg["id"]
		delete(keys, "package")
	}

	if domain, ok := keys["domain"]; ok && keys["domains"] == nil {
		keys["domains"] = []any{domain}
		delete(keys, "domain")
	}

	if installer, ok := keys["installer"].(map[string]any); ok {
		settings := maps.Clone(installer)
		delete(settings, "enabled")
		keys["installer"] = settings
		if fmt.Sprint(installer["enabled"]) == "false" {
			keys["installer"] = false
		}
	}
	return keys
}

// derivedFields are in the output of get, but can't be set.
var derivedFields = []string{"_links", "created_at", "updated_at", "default_host"}

// listFields are the fields whose values are lists of words. An argument may separate the words with commas.
var listFields = []string{"domains", "failover_registries", "public_counts", "hidden_public_counts", "variables"}

// tidyFields removes the fields that can't be set, splits lists, and spells domains as nodes do.
func tidyFields(k *objectKind, fields map[string]any) {
	for _, name := range derivedFields {
		delete(fields, name)
	}

	for _, name := range listFields {
		if text, ok := fields[name].(string); ok {
			list := []any{}
			for word := range strings.FieldsFuncSeq(text, func(r rune) bool { return r == ',' }) {
				list = append(list, strings.TrimSpace(word))
			}
			fields[name] = list
		}
	}

	for name, value := range fields {
		isDomain := slices.Contains([]string{"domain", "domains", "public_domain", "company_domain"}, name) || name == "name" && k.namedByDomain
		if isDomain {
			fields[name] = spellDomainsIn(value)
		}
	}
}

func spellDomainsIn(value any) any {
	switch v := value.(type) {
	case string:
		return spellDomain(v)
	case []any:
		for i := range v {
			v[i] = spellDomainsIn(v[i])
		}
	}
	return value
}

// dropUnchanged removes the fields whose values equal what `tallygate get` shows, so that users can pass that command's output to
// an update.
func (c *remote) dropUnchanged(ctx context.Context, t target, fields map[string]any) error {
	value, _, err := c.object(ctx, http.MethodGet, t.path, nil, nil, "")
	if err != nil {
		return t.missed(err)
	}
	shown, err := c.withEntry(ctx, t, value)
	if err != nil {
		return err
	}

	maps.DeleteFunc(fields, func(name string, value any) bool {
		now, ok := shown[name]
		return ok && sameText(now, value)
	})
	return nil
}

// sameText reports whether two values are equal when numbers and booleans are compared as text. Values from files
// are read as text.
func sameText(a, b any) bool {
	switch a := a.(type) {
	case map[string]any:
		b, ok := b.(map[string]any)
		return ok && maps.EqualFunc(a, b, sameText)
	case []any:
		b, ok := b.([]any)
		return ok && slices.EqualFunc(a, b, sameText)
	case float64:
		return sameText(fmt.Sprintf("%.0f", a), b)
	}
	return (a == nil) == (b == nil) && fmt.Sprint(a) == fmt.Sprint(b)
}
