package cli

import (
	"net/url"
	"strings"

	"github.com/alecthomas/kong"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// ownerArgument is an argument OWNER that may be OWNER/NAME, and then also sets the next argument.
type ownerArgument string

// Decode implements [kong.MapperValue].
func (o *ownerArgument) Decode(ctx *kong.DecodeContext) error {
	var word string
	if err := ctx.Scan.PopValueInto("owner", &word); err != nil {
		return err
	}

	words := splitOwner(word)
	*o = ownerArgument(words[0])
	if len(words) > 1 {
		ctx.Scan.PushTyped(words[1], kong.PositionalArgumentToken)
	}
	return nil
}

// splitOwner returns OWNER/NAME as two words, and OWNER as one. Only the name can have slashes.
func splitOwner(word string) []string {
	owner, name, _ := strings.Cut(word, "/")
	switch {
	case owner == "":
		return []string{word}
	case name == "":
		return []string{owner}
	}
	return []string{owner, name}
}

// spellDomains converts the domains in a command's arguments to the canonical form that nodes store.
func (g *grammar) spellDomains() {
	for _, name := range []*string{
		&g.Domain.Add.Name, &g.Domain.Check.Name, &g.Domain.Remove.Name,
		&g.Certificate.Set.Domain, &g.Certificate.Renew.Domain, &g.Certificate.Delete.Domain,
	} {
		*name = spellDomain(*name)
	}
}

// spellDomainOrID is like spellDomain, but keeps the case of an ID, which has no dot.
func spellDomainOrID(word string) string {
	if !strings.Contains(word, ".") {
		return word
	}
	return spellDomain(word)
}

// spellDomain returns the canonical form of a domain or wildcard, which may be written as https://Bücher.example/.
// Other text stays as it is, so that the node reports the error.
func spellDomain(text string) string {
	name := strings.ToLower(strings.TrimSpace(text))
	if u, err := url.Parse(name); err == nil && (u.Scheme == "http" || u.Scheme == "https") {
		name = strings.TrimPrefix(name, u.Scheme+"://")
	}
	name, wildcard := strings.CutPrefix(strings.TrimSuffix(name, "/"), "*.")

	canonical, err := catalog.CanonicalDomain(name)
	switch {
	case err != nil:
		return text
	case wildcard:
		return "*." + canonical
	}
	return canonical
}
