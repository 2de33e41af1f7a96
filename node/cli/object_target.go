package cli

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// target is the object or list that the arguments after KIND name.
type target struct {
	kind  *objectKind
	words []string
	path  string // of the object or the list
	one   bool   // a single object, not a list
}

// targetShape is what a command accepts as its target.
type targetShape int

const (
	listOnly     targetShape = iota // only the parents, such as OWNER
	objectOnly                      // the parents and the object, such as OWNER PACKAGE
	listOrObject                    // either
)

// parseTarget parses KIND and the arguments that name an object or a list.
func parseTarget(kind string, words []string, shape targetShape) (target, error) {
	k, err := kindNamed(kind)
	if err != nil {
		return target{}, err
	}
	if k.final && shape == objectOnly {
		return target{}, usage("%s can't be changed or undone", k.names[1])
	}
	if k.item == "" {
		shape = listOnly
	}

	parents := len(k.within)
	if parents > 0 && len(words) > 0 {
		words = append(splitOwner(words[0]), words[1:]...)
	}
	if k.namedByDomain && len(words) > parents {
		words[parents] = spellDomainOrID(words[parents])
	}

	isList := shape != objectOnly && len(words) == parents
	isObject := shape != listOnly && len(words) == parents+1
	if !isList && !isObject {
		return target{}, nameError{usage("%s takes %s, but got %s", k.names[0], k.synopsis(shape), count(len(words), "argument"))}
	}
	return target{kind: k, words: words, path: k.at(words), one: isObject}, nil
}

// synopsis returns the arguments of a target for messages, such as "OWNER [PACKAGE]".
func (k *objectKind) synopsis(shape targetShape) string {
	arguments := slices.Clone(k.within)
	switch shape {
	case objectOnly:
		arguments = append(arguments, k.item)
	case listOrObject:
		arguments = append(arguments, "["+k.item+"]")
	}
	return cmp.Or(strings.Join(arguments, " "), "no arguments")
}

// parseNewTarget returns the list in which to create an object. If the arguments also name a package, pixel or
// collection, as they do for get, it adds that name to fields.
func parseNewTarget(kind string, words []string, fields map[string]any) (target, error) {
	t, err := parseTarget(kind, words, listOrObject)
	if err != nil || !t.one || t.kind.section == "" {
		return parseTarget(kind, words, listOnly)
	}

	owner, name := t.words[0], t.words[1]
	named := map[string]string{cmp.Or(t.kind.name, "name"): name}
	if packageType, rest, ok := catalog.CutPackageType(name); ok && t.kind.section == "packages" {
		named = map[string]string{"type": string(packageType), "name": rest}
	}

	for _, field := range slices.Sorted(maps.Keys(named)) {
		if given, ok := fields[field]; ok && given != named[field] {
			return target{}, usage("%s/%s has the %s %q, but the field is %q; write only %[1]s before the fields", owner, name, field, named[field], fmt.Sprint(given))
		}
		fields[field] = named[field]
	}
	return parseTarget(kind, []string{owner}, listOnly)
}
