// Package wire defines the bodies, headers and limits that the command line shares with the handlers in packages admin and
// importexport. Those handlers import DuckDB. This package doesn't, so a client can use it without linking a database.
//
// The types of the public API, and the errors of all operations, are in package api. Those that describe analytics
// are in package status. Neither imports DuckDB.
//
// The command line and the node may be of different releases, so keep the JSON compatible. The name of a type is also
// the name of its schema, if the OpenAPI document has one.
package wire
