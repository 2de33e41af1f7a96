package container

import (
	"slices"
	"strings"

	"github.com/tallygate/tallygate/routing/releases/versioning"
)

// movesBack reports whether a tag is a moving tag that may fall back from one version to another. Each word of the tag must be
// "latest", "stable", a release line of both versions (such as 1.4), or a word of the variant. A tag such as sha-abc1234 doesn't
// qualify, because its clients want exactly one image.
func movesBack(tag, variant, from, to string) bool {
	moving := append(strings.FieldsFunc(variant, versioning.IsSeparator), "latest", "stable")
	for _, word := range strings.FieldsFunc(tag, versioning.IsSeparator) {
		if slices.Contains(moving, word) {
			continue
		}
		isLineOfBoth := versioning.InLine(word, from) && versioning.InLine(word, to)
		if !isLineOfBoth {
			return false
		}
	}
	return true
}

// tagForm is the text before and after the version in a tag.
type tagForm struct{ before, after string }

// tagForms returns the possible forms of the version tags that a moving tag follows. For example, alpine and
// 1.4-alpine follow 1.4.2-alpine.
func tagForms(tag string) (forms []tagForm) {
	variants := []string{""}
	if i := strings.IndexAny(tag, "-_"); i > 0 {
		variants = append(variants, tag[i:])
	}
	if tag != "latest" && !versioning.BeginsWithVersion(tag) {
		variants = append(variants, "-"+tag)
	}

	for _, variant := range slices.Backward(variants) {
		forms = append(forms, tagForm{after: variant}, tagForm{before: "v", after: variant})
	}
	return forms
}
