// Package slicesx provides the functions for slices that package slices lacks.
package slicesx

import (
	"slices"
	"strings"
)

// Map returns the result of f for each item. It never returns nil.
func Map[T, R any](items []T, f func(T) R) []R {
	results := make([]R, len(items))
	for i, item := range items {
		results[i] = f(item)
	}
	return results
}

// Join returns the texts of items, with a separator between them.
func Join[T any](items []T, separator string, text func(T) string) string {
	return strings.Join(Map(items, text), separator)
}

// Strings returns the values of a string type as plain strings.
func Strings[T ~string](values []T) []string {
	return Map(values, func(v T) string { return string(v) })
}

// Set returns a map in which each of the items is true.
func Set[T comparable](items []T) map[T]bool {
	set := make(map[T]bool, len(items))
	for _, item := range items {
		set[item] = true
	}
	return set
}

// Find returns the first item for which f returns true, or else the zero value.
func Find[T any](items []T, f func(T) bool) (found T) {
	if i := slices.IndexFunc(items, f); i >= 0 {
		found = items[i]
	}
	return found
}
