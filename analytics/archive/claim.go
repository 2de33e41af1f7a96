package archive

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"

	"github.com/tallygate/tallygate/analytics/store"
	"github.com/tallygate/tallygate/cluster/lib/durable"
)

// ErrOther is returned for a prefix that another node uses: the two would double each row and
// remove each other's files.
var ErrOther = errors.New("another node uses this archive")

// ClaimError is the [ErrOther] of a claim that names another node.
type ClaimError struct {
	Node     string // its ID
	TookOver bool   // the prefix was this node's before
}

func (e *ClaimError) Error() string {
	if e.TookOver {
		return fmt.Sprintf("%v: node %s was restored from a backup and has taken it over, so this node has stopped writing. "+
			"Stop this node; if the other one was only a test, stop that and remove %s from the archive", ErrOther, e.Node, claimFile)
	}
	return fmt.Sprintf("%v: %s there names node %q; use a different prefix for each node, or run `tallygate restore` with this URL if that node is lost",
		ErrOther, claimFile, e.Node)
}

func (*ClaimError) Unwrap() error { return ErrOther }

// claimFile says which node writes to a prefix.
const claimFile = "_tallygate.json"

// claim is the content of claimFile.
type claim struct {
	Node     string   `json:"node"`
	Nonce    string   `json:"nonce,omitempty"`    // drawn when Node got the prefix; earlier releases wrote none
	Database string   `json:"database,omitempty"` // whose files have no suffix
	Former   []string `json:"former,omitempty"`   // nodes from which the prefix was taken over
	// Listed is true if the archive is incomplete without its list. Earlier releases wrote none.
	Listed bool `json:"listed,omitempty"`
	// Sealed is true if the archive has had seals, so that losing them isn't taken for having none.
	Sealed bool `json:"sealed,omitempty"`
}

// Succession is what a restore leaves next to the store, for the archive of the restored node.
type Succession struct {
	// Nodes are those whose prefix this node may take over, once. Otherwise two nodes that were restored
	// from one backup would take it from each other for ever. The first round ends this, wherever it writes.
	Nodes []string `json:"nodes,omitempty"`

	// Merged has the IDs of the claims whose archives were restored without their catalog. Exactly these claims may be
	// replaced. Rounds elsewhere don't end this, because they begin before anybody can change the catalog's archive.
	Merged []string `json:"merged_claims,omitempty"`

	// Files has the SHA-256 of the archive's files whose content is in the database with the ID Database. They
	// are deleted when that has written its own.
	Database string            `json:"database,omitempty"`
	Files    map[string]string `json:"files,omitempty"`

	// LeftOut has, for some of Files, the positions up to which the database must first read their last rows from the streams.
	LeftOut map[string][]store.Position `json:"left_out,omitempty"`
}

const successionFile = "succession.json"

// IsEmpty reports whether no restore has left anything to continue.
func (s Succession) IsEmpty() bool { return len(s.Nodes)+len(s.Merged)+len(s.Files) == 0 }

// Save writes the succession to the directory of a store.
func (s Succession) Save(dir string) error {
	path := filepath.Join(dir, successionFile)
	if s.IsEmpty() {
		return durable.Remove(path)
	}
	return durable.WriteJSON(path, s)
}

// ReadSuccession returns the succession in the directory of a store. It is zero if there is none.
func ReadSuccession(dir string) (s Succession, err error) {
	if err := durable.ReadJSON(filepath.Join(dir, successionFile), &s); err != nil {
		return s, fileError("read", filepath.Join(dir, successionFile), err)
	}
	return s, nil
}

// readClaim returns the claim of a prefix. Errors: [fs.ErrNotExist], [ErrOther] if it names no node, and those of from.
func readClaim(ctx context.Context, from Destination) (c claim, err error) {
	text, err := from.Read(ctx, claimFile)
	if err != nil {
		return c, fileError("read", claimFile, err)
	}
	if err := json.Unmarshal(text, &c); err != nil || c.Node == "" {
		return c, fmt.Errorf("%w: %s there has no node ID", ErrOther, claimFile)
	}
	c.Database = cmp.Or(c.Database, firstDatabase)
	return c, nil
}

func (c claim) write(ctx context.Context, to Destination) error {
	text, err := json.Marshal(c)
	if err != nil {
		return err
	}
	return replaceBytes(ctx, to, claimFile, text)
}

// check returns an error unless the claim is that of a node.
func (c claim) check(node string) error {
	if c.Node == node {
		return nil
	}
	return &ClaimError{Node: c.Node, TookOver: slices.Contains(c.Former, node)}
}

// id changes with each takeover. It differs between the prefixes of one node, unless an earlier release claimed both.
func (c claim) id() string { return c.Node + "/" + c.Nonce }

// writers returns all nodes that have had the prefix.
func (c claim) writers() []string { return append(slices.Clone(c.Former), c.Node) }

// inherits reports whether the restored node may take a prefix over.
func (s Succession) inherits(c claim) bool {
	isRestored := func(node string) bool { return slices.Contains(s.Nodes, node) }
	return slices.Contains(s.Merged, c.id()) || slices.ContainsFunc(c.writers(), isRestored)
}

// claim makes sure that the prefix is this node's, and returns the claim.
func (a *Archive) claim(ctx context.Context, succession *Succession) (claim, error) {
	c, err := readClaim(ctx, a.opts.Destination)
	if errors.Is(err, fs.ErrNotExist) {
		c, err = a.addClaim(ctx)
	}
	if err != nil {
		return c, err
	}

	found := c.id()
	if c.Node != a.opts.Node && succession.inherits(c) {
		a.log.Info("taking over the archive of the node whose backup was restored", "peer", c.Node)
		c.Former = c.writers()
		c.Node, c.Nonce = a.opts.Node, rand.Text()
		if err := c.write(ctx, a.opts.Destination); err != nil {
			return c, err
		}
	}
	if err := c.check(a.opts.Node); err != nil {
		return c, err
	}

	if len(succession.Nodes) == 0 && !slices.Contains(succession.Merged, found) {
		return c, nil
	}
	succession.Merged = slices.DeleteFunc(succession.Merged, func(id string) bool { return id == found })
	succession.Nodes = nil
	return c, succession.Save(a.opts.Dir)
}

// addClaim claims a prefix that has no claim. It reads what it has written: of two nodes that begin at once, the
// second finds the first.
func (a *Archive) addClaim(ctx context.Context) (claim, error) {
	to := a.opts.Destination
	c := claim{Node: a.opts.Node, Nonce: rand.Text(), Database: a.opts.Database, Listed: true}
	if list, err := readList(ctx, to); err == nil {
		c.Database = list.FirstDatabase
	}

	text, err := json.Marshal(c)
	if err != nil {
		return c, err
	}
	err = to.Add(ctx, claimFile, bytes.NewReader(text), int64(len(text)))
	if err != nil && !errors.Is(err, ErrExists) {
		return c, fileError("write", claimFile, err)
	}
	return readClaim(ctx, to)
}
