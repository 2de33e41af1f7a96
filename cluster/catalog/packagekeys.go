package catalog

import "slices"

// PackageFlag is a key of a package that is true or false.
type PackageFlag struct {
	Key   string
	Types []PackageType // the types of packages that allow the flag
	Of    func(*Package) *bool
}

// PackageFlags is the table by which flags are checked, read from files, exported and compared. A new flag also
// needs a line in [features].
var PackageFlags = []PackageFlag{
	{Key: "apt", Types: []PackageType{File}, Of: func(p *Package) *bool { return &p.Apt }},
	{Key: "rpm", Types: []PackageType{File}, Of: func(p *Package) *bool { return &p.RPM }},
	{Key: "latest_of_host", Types: []PackageType{File}, Of: func(p *Package) *bool { return &p.LatestOfHost }},
	{Key: "listed", Types: []PackageType{File}, Of: func(p *Package) *bool { return &p.Listed }},
	{Key: "first_match", Types: []PackageType{File, Event}, Of: func(p *Package) *bool { return &p.FirstMatch }},
}

// typedKeys are the other keys of files and of the API that only some types of packages have.
var typedKeys = []struct {
	types []PackageType
	keys  []string
}{
	{[]PackageType{Docker}, []string{
		"image", "backend_registry", "repository_name", "public_name", "failover_registries",
		"allow_private_pulls", "token_host", "serve_with_stored_credentials",
	}},
	{[]PackageType{File}, []string{"installer"}},
	{[]PackageType{Python}, []string{"project", "repository_url", "failover_indexes", "files"}},
	{[]PackageType{Event}, []string{"access_tokens", "token_hashes", "restricted"}},
	{[]PackageType{File, Event}, []string{
		"routes", "incoming_path", "outgoing_url", "failover_origins", "redirect_status", "kind", "counts", "platform_urls",
		"installation_id", "variables", "all_variables", "public_page", "opt_out",
	}},
	{[]PackageType{Docker, Python}, []string{"plain_http"}},
	{[]PackageType{Docker, File, Event}, []string{"always_proxy"}},
	{[]PackageType{Docker, File, Python, Event}, []string{"mirrors"}},
}

var typesByKey = func() map[string][]PackageType {
	byKey := map[string][]PackageType{}
	for _, flag := range PackageFlags {
		byKey[flag.Key] = flag.Types
	}
	for _, group := range typedKeys {
		for _, key := range group.keys {
			byKey[key] = group.types
		}
	}
	return byKey
}()

// TypesWithKey returns the types of packages that may have a key, or nil if the key doesn't depend on the type.
func TypesWithKey(key string) []PackageType { return typesByKey[key] }

// Allows reports whether packages of the type may have a key.
func (t PackageType) Allows(key string) bool {
	only := TypesWithKey(key)
	return only == nil || slices.Contains(only, t)
}
