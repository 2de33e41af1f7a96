// Package explain says in a few sentences how downloads changed between two periods, and where.
//
// [Explain] is a pure function of daily counts and release dates. [Reader] gets those from the store. The package would rather name
// no cause than a wrong one. Package trend decides whether the periods can be compared, and how the size of a change is described.
//
// # Input
//
// An [Input] has two periods of whole days, and a [Series] of daily counts for each value and sender.
// All series begin on the day [Input.First]. Days outside of both periods help to tell a step from noise,
// so four weeks before the later period should be included.
//
// The series of the dimension [Sender] are required: their sum is the total. Each other dimension divides
// the same downloads again, and may be left out or list only some values. A download by a person from
// the network Acme in Germany counts in each of
//
//	Series{Dimension: Sender, Key: People, Sender: People}
//	Series{Dimension: Network, Key: "Acme", Sender: People}
//	Series{Dimension: Country, Key: "DE", Name: "Germany", Sender: People}
//
// An empty Key or Sender means unknown, and is never named. Neither are other dimensions, such as
// versions: a new version merely replaces an old one. A company is a [Network].
//
// # Rules
//
// A change of the total under 2% is steady, and has no cause. A difference that chance explains has no cause either: see
// [trend.Between]. Otherwise, a value is a cause if
//
//   - it rose or fell by the same rule,
//   - it makes up at least half of the change,
//   - it changed at least three times as fast as the other values of its dimension, so that a value isn't
//     named just for being large,
//   - that difference is far beyond its noise from day to day, and
//   - no other value gained two thirds of what it lost, or the other way around: that is a move, as from
//     one client to another. People and automation don't replace each other.
//
// Senders are compared first. Packages, networks, countries and clients follow. If a sender is a cause, they are compared within
// that sender's downloads, and a value must also make up half of the sender's change. After a move between networks, countries
// and clients aren't compared. The first of these causes is named, unless a later one makes up clearly more of the change, or as
// much with far fewer downloads. If that value changed for other senders too, it is named without a sender.
//
// A release is named if the cause (or the total, if there is no cause) made a step between the day before the release and two
// days after it, stayed there until the end of the period, and the step makes up half of its change. That needs a week of counts
// on each side. The return from a dip or a peak doesn't count as a step. If there are several packages, only releases of a
// package that is a cause count.
//
// # Output
//
// A [Result] has the findings as fields, and as text. The text begins with a headline:
//
//	Downloads are steady.
//	26 downloads, compared with 20 in the previous 28 days.   chance
//	Downloads fell by 7%. No single cause.
//	Downloads fell by 53%. There are too few downloads to say why.
//	Downloads fell by 19%, all of it automation.            a sender; "most of it" below 95%, or if people fell too
//	Downloads fell by 19% because of automation.            if people rose
//	Downloads fell by 19%, most of it by people.
//	Downloads fell by 19%, all of it from Acme.             a value without a sender
//	Automation fell by 72% when 2.4.0 came out on 24 Nov.   a sender and a release, but no value
//	Downloads by people rose by 30% when 2.4.0 came out on 24 Nov.
//	Downloads rose by 40% when 2.4.0 came out on 24 Nov.    only a release
//	1,200 downloads, compared with none in the previous 28 days.
//	No downloads, compared with 1,200 in the previous 28 days.
//
// If a value is a cause, a sentence about it follows:
//
//	Automated downloads of skylark fell by 72% when 2.4.0 came out on 24 Nov.
//	Downloads from Acme stopped.
//	Downloads by people in Germany fell by 45%.
//	Downloads with curl rose from 0 to 5,200.
//	Downloads with curl rose 12-fold.                       to at least ten times as many
//
// Percentages compare the two periods, and are rounded. If these differ in length, as months do, they compare the counts
// per day, and the headline adds "per day". Next to a release, they compare the days before and
// after it: see [Around].
//
// The text ends with what people did, unless they are the cause, sent all downloads or none, or neither they
// nor the total rose or fell:
//
//	Downloads by people rose by 8%.
//	Downloads by people are steady.
//	26 downloads by people, compared with 20 in the previous 28 days.
package explain
