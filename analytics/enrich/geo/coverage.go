package geo

import (
	"cmp"
	"fmt"
	"os"
	"slices"
	"strings"
)

// Coverage describes how many of a database's networks have a type in the built-in list.
type Coverage struct {
	Networks   int          // number of networks in the database
	Addresses  uint64       // IPv4 addresses of all networks
	Unlabelled []Autonomous // the networks without a type, largest first
}

// Autonomous is an autonomous system in a database.
type Autonomous struct {
	ASN       uint32
	Addresses uint64 // IPv4 only
	Name      string // on one line; empty if the database only names customers
}

// Share returns the share of the IPv4 addresses that have a type, from 0 to 1.
func (c Coverage) Share() float64 {
	if c.Addresses == 0 {
		return 0
	}

	labelled := c.Addresses
	for _, n := range c.Unlabelled {
		labelled -= n.Addresses
	}
	return float64(labelled) / float64(c.Addresses)
}

// ReadCoverage compares the database in a file with the built-in list.
func ReadCoverage(path string) (Coverage, error) {
	data, err := os.ReadFile(path)
	if err != nil {
		return Coverage{}, err
	}
	db, err := parse(data)
	if err != nil {
		return Coverage{}, fmt.Errorf("%s %w", path, err)
	}

	systems, err := db.systems()
	if err != nil {
		return Coverage{}, fmt.Errorf("%s is damaged: %w", path, err)
	}
	if len(systems) == 0 {
		return Coverage{}, fmt.Errorf("%s has no network numbers: use a database of networks, such as asn.mmdb", path)
	}

	c := Coverage{Networks: len(systems)}
	for _, n := range systems {
		c.Addresses += n.Addresses
		if Listed(n.ASN) == "" {
			c.Unlabelled = append(c.Unlabelled, n)
		}
	}
	slices.SortFunc(c.Unlabelled, func(a, b Autonomous) int {
		return cmp.Or(cmp.Compare(b.Addresses, a.Addresses), cmp.Compare(a.ASN, b.ASN))
	})
	return c, nil
}

// systems returns all autonomous systems by their numbers.
func (db *database) systems() (map[uint32]Autonomous, error) {
	systems := map[uint32]Autonomous{}
	for block := range db.reader.Networks() {
		if err := block.Err(); err != nil {
			return nil, err
		}
		prefix := block.Prefix()
		found, err := db.lookup(prefix.Addr())
		if err != nil {
			return nil, err
		}
		if found == nil || found.ASN == 0 {
			continue
		}

		n := systems[found.ASN]
		n.ASN = found.ASN
		if n.Name == "" && !found.Customer {
			n.Name = strings.Join(strings.Fields(found.Organization), " ")
		}
		if prefix.Addr().Is4() {
			n.Addresses += 1 << (32 - prefix.Bits())
		}
		systems[n.ASN] = n
	}
	return systems, nil
}
