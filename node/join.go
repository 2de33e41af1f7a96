package node

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/tallygate/tallygate/node/api"
	"github.com/tallygate/tallygate/node/config"
	"github.com/tallygate/tallygate/node/join"
)

// withJoin adds the operations of `tallygate add-node` and its script to the socket's handler.
func (n *adminLayer) withJoin(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case join.PathNode:
			w.Header().Set("Content-Type", "application/json")
			_ = json.NewEncoder(w).Encode(n.describeForJoin(r.Context())) // fails only if the command has disconnected

		case join.PathCallBack:
			if err := n.cluster.CheckReachable(r.Context()); err != nil {
				(&api.Error{Status: http.StatusServiceUnavailable, Message: err.Error()}).ServeHTTP(w, r)
				return
			}
			w.WriteHeader(http.StatusNoContent)

		default:
			next.ServeHTTP(w, r)
		}
	})
}

func (n *adminLayer) describeForJoin(ctx context.Context) join.Node {
	s := n.settings
	d := join.Node{
		Waiting:      n.catalogProblem(),
		HasJoin:      len(s.Cluster.Join) > 0,
		HasAdvertise: s.Cluster.Advertise != "",
		NeverVotes:   s.Cluster.NeverVote,
		Settings:     copiedSettings(s),
		Own:          ownSettings(s),
	}
	if err := n.cluster.Leaderless(); err != nil {
		d.Problem = err.Error()
	}

	for _, reader := range n.analytics.Status(ctx).Spool.Readers {
		if !reader.Reported.IsZero() {
			d.Readers = append(d.Readers, reader.Node)
		}
	}
	for _, database := range n.analytics.Networks().Status() {
		if database.Type != "" {
			d.Databases = append(d.Databases, join.Database{File: absolute(database.File), Type: database.Type})
		}
	}

	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	for _, m := range n.cluster.Members(ctx) {
		if m.Self {
			d.Self = m
		} else {
			d.Others = append(d.Others, m)
		}
	}
	return d
}

// copiedSettings returns the settings that must match. It leaves out unset settings that have no effect on this node. For
// example, a node that answers no DNS queries doesn't know which values the name servers use.
func copiedSettings(s *config.Settings) (list []join.Setting) {
	effective := s.Effective(nil)
	for _, m := range s.Matching {
		value := fmt.Sprint(m.Value)
		if elements, ok := m.Value.([]string); ok {
			value = strings.Join(elements, ",")
		}

		counts := slices.ContainsFunc(effective, func(e config.Effective) bool { return e.Name == m.Name })
		switch {
		case m.Set:
			list = append(list, join.Setting{Name: m.Name, Value: value, File: m.File})
		case counts:
			list = append(list, join.Setting{Name: m.Name, File: m.File})
		}
	}
	return list
}

// ownSettings returns the names of this node's settings that needn't match on other nodes, but that users would miss on a new
// node.
func ownSettings(s *config.Settings) (names []string) {
	for name, used := range map[string]bool{
		"admin-tls-listen":   s.AdminTLS != nil,
		"dns-listen":         s.DNS.Listen != "",
		"gateway-tls-listen": s.GatewayTLS != nil,
		"geo-asn-url":        s.Geo.ASN.URL != "",
		"geo-country-url":    s.Geo.Country.URL != "",
		"geo-update":         s.GeoUpdate,
		"proxy-protocol":     len(s.Balancers) > 0,
		"retention":          s.Retention.Node != nil,
		"trusted-proxies":    len(s.Proxies) > 0,
	} {
		if used {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}
