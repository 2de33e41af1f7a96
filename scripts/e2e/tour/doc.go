// Package tour tries the main jobs of the built binary, as a part of `make test`. Its clients and origins are Go
// libraries on loopback addresses, so it needs no other program, no root and no network. None of its tests may skip.
package tour
