package geo

import (
	"cmp"
	"crypto/sha256"
	_ "embed"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
)

// networksFile is the built-in list. Its first lines explain the format.
//
//go:embed networks.tsv
var networksFile string

// listTypes maps the codes in networks.tsv to network types. The codes are short to keep the binary small.
var listTypes = map[string]string{"biz": Business, "edu": Education, "gov": Government, "isp": ISP, "host": Hosting, "none": Other}

// listedNetwork is a line of networks.tsv.
type listedNetwork struct {
	asn  uint32
	kind string
}

// listedNetworks returns the valid lines of networks.tsv, sorted by ASN.
var listedNetworks = sync.OnceValue(func() []listedNetwork {
	list := make([]listedNetwork, 0, strings.Count(networksFile, "\n"))
	for line := range strings.Lines(networksFile) {
		number, rest, _ := strings.Cut(strings.TrimSpace(line), "\t")
		code, _, _ := strings.Cut(rest, "\t") // a reason may follow
		asn, err := strconv.ParseUint(number, 10, 32)
		if err == nil && listTypes[code] != "" {
			list = append(list, listedNetwork{uint32(asn), listTypes[code]})
		}
	}
	return list
})

// Listed returns the type of a network in the built-in list, or "".
func Listed(asn uint32) string {
	list := listedNetworks()
	i, found := slices.BinarySearchFunc(list, asn, func(n listedNetwork, asn uint32) int { return cmp.Compare(n.asn, asn) })
	if !found {
		return ""
	}
	return list[i].kind
}

// ListDigest returns a text that changes with the built-in list.
var ListDigest = sync.OnceValue(func() string { return fmt.Sprintf("%x", sha256.Sum256([]byte(networksFile))) })
