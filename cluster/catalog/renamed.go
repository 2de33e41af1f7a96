package catalog

// MovedNetwork is a network that belonged to a company in the filters of a segment or a link, and that an operator has given to
// another company. The query keeps the name that its author chose, so the move can be undone. It requires format 13.
type MovedNetwork struct {
	Network string `json:"network"` // the [Network.Name] of an autonomous system, or the ID of the entry for an address range
	From    string `json:"from"`    // the company in the query
	To      string `json:"to"`      // the company that the network was given to

	// IsNew is set if nothing had the name To before From's networks got it.
	IsNew bool `json:"is_new,omitempty"`

	// Renamed is set if To is new, and From had no network left. Filters by From then match To as well.
	Renamed bool `json:"renamed,omitempty"`
}

func (c *checker) movedNetworks(list []MovedNetwork) {
	for _, m := range list {
		c.required("moved.network", m.Network, MaxIDBytes)
		c.required("moved.from", m.From, MaxLongTextBytes)
		c.required("moved.to", m.To, MaxLongTextBytes)
	}
}
