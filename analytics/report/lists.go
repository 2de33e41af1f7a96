package report

import (
	"slices"
	"strings"

	"github.com/tallygate/tallygate/cluster/lib/items"
	"github.com/tallygate/tallygate/routing/event"
)

// A variable may be a list, whose items are stored under names of their own; see package items. An event has each distinct item as
// a value of the variable, so it passes a filter if any item does, and it counts once for each item in a list of values.
//
// Any event may hold a list. Most don't, so each expression first looks whether the row has an item, which is cheaper than
// collecting them.

// itemSeparator joins the items of a list into one text, which can be grouped like any other value. No stored text contains it.
const itemSeparator = "chr(0)"

// emptyList is the value of a list without items. It replaces an earlier list like any other value, but isn't listed.
const emptyList = "'" + items.Empty + "'"

// storedNames is the expression for the names of a row's variables.
const storedNames = "map_keys(variables)"

// firstPrefix begins a dimension that only this package uses: the value under a variable's own name, without its other items.
const firstPrefix = "first:"

// list returns the name of the dimension's variable. ok is false for other dimensions, and for a single item such as plugins.0.
func (d Dimension) list() (name string, ok bool) {
	name, isVariable := strings.CutPrefix(string(d), variablePrefix)
	return name, isVariable && !items.IsItem(name)
}

// compared returns the dimension whose values the filter compares.
func (f Filter) compared() Dimension {
	if name, isList := f.Dimension.list(); isList && f.OnlyFirst {
		return Dimension(firstPrefix + name)
	}
	return f.Dimension
}

// MayHaveItem returns a condition for the rows that have an item of a variable. It also selects some that don't.
func MayHaveItem(variable string) (s Statement) {
	s.mayHaveItem(storedNames, variable)
	return s
}

// mayHaveItem adds the condition that one of the names in a list may be an item of a variable.
func (s *Statement) mayHaveItem(names, variable string) {
	s.Add("len(")
	s.possibleItems(names, variable)
	s.Add(") > 0")
}

// possibleItems adds a list of those names that may be items of some variables: they begin with a part of a variable's name, a dot
// and a digit. Two comparisons cost far less than a regular expression.
func (s *Statement) possibleItems(names string, variables ...string) {
	s.Add("list_filter(" + names + ", lambda stored: if(contains(stored, '.'), false") // AND would compare all names
	for _, variable := range variables {
		prefix := ""
		for part := range strings.SplitSeq(variable, ".") {
			prefix += part + "."
			s.Add(" OR stored >= ?::VARCHAR AND stored < ?::VARCHAR", prefix+"0", prefix+":") // the colon follows the digits
		}
	}
	s.Add(", false))")
}

// joinedItems adds the expression for the distinct values of a variable and its items, as one text. names is a list that has at
// least the row's [Statement.possibleItems].
func (s *Statement) joinedItems(names, variable string) {
	s.Add("CASE WHEN ")
	s.mayHaveItem(names, variable)
	s.Add(" THEN array_to_string(list_distinct(list_transform(")
	s.Add("list_filter(map_entries(variables), lambda entry: entry.value <> '' AND regexp_full_match(entry.key, ?::VARCHAR))", items.Pattern(variable))
	s.Add(", lambda entry: entry.value)), " + itemSeparator + ")")

	// An empty list of tools also replaces an installation's earlier tools.name.
	for i, c := range variable {
		if c == '.' {
			s.Add(" WHEN variables[?] = "+emptyList+" THEN "+emptyList, variable[:i])
		}
	}
	s.Add(" ELSE variables[?] END", variable)
}

// splitItems adds the list of the items in a joined text. Without any, the list has one empty text.
func (s *Statement) splitItems(joined func()) {
	s.Add("string_split(coalesce(")
	joined()
	s.Add(", ''), " + itemSeparator + ")")
}

// itemsPass adds the condition that the items in a joined text pass a filter.
func (s *Statement) itemsPass(f Filter, joined func()) {
	if len(f.Values) == 0 {
		s.Add("true") // a search selects among the items when they are listed
		return
	}

	if f.Exclude {
		s.Add("NOT ")
	}
	s.Add("list_bool_or(list_transform(")
	s.splitItems(joined)

	values := slices.DeleteFunc(slices.Clone(f.Values), isNeverStored)
	s.Add(", lambda one: list_contains(["+strings.TrimSuffix(strings.Repeat("?::VARCHAR, ", len(values)), ", ")+"], one)))", toAny(values)...)
}

// ifListPasses adds the condition that a row passes a filter on a variable. The callback adds the condition for rows without items.
func (s *Statement) ifListPasses(f Filter, otherwise func()) {
	name, isList := f.compared().list()
	if !isList || isNeverStored(name) {
		otherwise()
		return
	}

	s.Add("CASE WHEN ")
	s.mayHaveItem(storedNames, name)
	s.Add(" THEN ")
	s.itemsPass(f, func() { s.joinedItems(storedNames, name) })
	s.Add(" ELSE ")
	otherwise()
	s.Add(" END")
}

// fromListed is [Statement.from] for a statement that groups by [Statement.listed]. If one of the dimensions is a variable, there is a
// row for each item. A variable must therefore be the only dimension.
func (s *Statement) fromListed(p *plan, q Query, by ...Dimension) {
	name, isList := by[0].list()
	if !isList {
		s.from(p, q)
		return
	}

	s.Add(" FROM (SELECT *, unnest(")
	s.splitItems(func() { s.joinedItems(storedNames, name) })
	s.Add(") AS item")
	s.from(p, q)
	s.Add(") WHERE true")
	s.selectItems(q, by[0], "item")
}

// listed adds the expression of a dimension, for the rows of [Statement.fromListed].
func (s *Statement) listed(q Query, d Dimension) {
	if _, isList := d.list(); isList {
		s.Add("nullif(nullif(item, ''), " + emptyList + ")")
	} else {
		s.ofRow(q, d)
	}
}

// selectItems adds the conditions that leave only those items in a column which the query's filters name. As with other dimensions,
// a list shows only the values that its filter includes.
func (s *Statement) selectItems(q Query, by Dimension, column string) {
	if _, isList := by.list(); !isList {
		return
	}
	for _, f := range q.Filters {
		if f.Dimension == by && !f.Exclude {
			s.filterOn(f, knownSpellings{}, func() { s.Add(column) })
		}
	}
}

// comparedVariables returns the variables of an event that have a value, and that a filter on a variable compares.
func (f Filter) comparedVariables(e *event.Event) (list []event.Variable) {
	name := strings.TrimPrefix(string(f.Dimension), variablePrefix)
	_, isList := f.compared().list()
	for _, v := range e.Variables {
		isCompared := v.Name == name || isList && items.Of(name, v.Name)
		if isCompared && v.Value != "" {
			list = append(list, v)
		}
	}
	return list
}
