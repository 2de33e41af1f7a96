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

// ErrOther is returned for a prefix that another node uses. Two nodes that shared a prefix would write each row twice, and
// delete each other's files.
var ErrOther = errors.New("another node uses this archive")

// ClaimError is the [ErrOther] of a claim that names another node.
type ClaimError struct {
	Node     string // ID of the other node
	TookOver bool   // the prefix belonged to this node before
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

// claimFile names the only node that may write to a prefix.
const claimFile = "_tallygate.json"

// claim is the content of claimFile.
type claim struct {
	Node     string   `json:"node"`
	Nonce    string   `json:"nonce,omitempty"`    // random, chosen when Node got the prefix; 0.6.0 and older omit it
	Database string   `json:"database,omitempty"` // ID of the database whose file names have no suffix
	Former   []string `json:"former,omitempty"`   // nodes from which the prefix was taken over
	// Listed is true if the archive must contain listFile to be complete. 0.3.0 and older wrote no list.
	Listed bool `json:"listed,omitempty"`
	// Sealed is true if a month was ever sealed. It distinguishes an archive that lost its seals from an archive that never had any.
	Sealed bool `json:"sealed,omitempty"`
}

// Succession tells a restored node which archives it may take over, and which of their files its database already contains. A
// restore saves it in the store's directory.
type Succession struct {
	// Nodes lists the nodes whose prefix this node may take over. The first round that holds a claim, on any prefix, clears the
	// list. Otherwise, two nodes restored from one backup would take the prefix from each other forever.
	Nodes []string `json:"nodes,omitempty"`

	// Merged lists the claim IDs of archives that were restored without their catalog. The node may replace exactly these claims.
	// Unlike Nodes, Merged isn't cleared by a round at another prefix, because such rounds start before the operator can point
	// the catalog's archive setting at the merged archive.
	Merged []string `json:"merged_claims,omitempty"`

	// Database is the ID of the restored database. Files maps each archive file that the restore has read to its SHA-256.
	// Rounds delete these files once the restored database has written its own files.
	Database string            `json:"database,omitempty"`
	Files    map[string]string `json:"files,omitempty"`

	// LeftOut lists the Files whose last rows the restore skipped, with the stream positions of those rows. Such a file must
	// stay until the database has read the streams up to these positions.
	LeftOut map[string][]store.Position `json:"left_out,omitempty"`
}

const successionFile = "succession.json"

// IsEmpty reports whether the succession names no archive to take over and no restored file.
func (s Succession) IsEmpty() bool { return len(s.Nodes)+len(s.Merged)+len(s.Files) == 0 }

// Save writes the succession to a store's directory. If the succession is empty, Save deletes the file instead.
func (s Succession) Save(dir string) error {
	path := filepath.Join(dir, successionFile)
	if s.IsEmpty() {
		return durable.Remove(path)
	}
	return durable.WriteJSON(path, s)
}

// ReadSuccession reads the succession from a store's directory. It returns the zero value if the file doesn't exist.
func ReadSuccession(dir string) (s Succession, err error) {
	if err := durable.ReadJSON(filepath.Join(dir, successionFile), &s); err != nil {
		return s, fileError("read", filepath.Join(dir, successionFile), err)
	}
	return s, nil
}

// readClaim returns the claim of a prefix. The error matches [fs.ErrNotExist] if the prefix is unclaimed, and [ErrOther] if the
// claim is damaged or names no node.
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

// check returns a *[ClaimError] unless the claim names the given node.
func (c claim) check(node string) error {
	if c.Node == node {
		return nil
	}
	return &ClaimError{Node: c.Node, TookOver: slices.Contains(c.Former, node)}
}

// id identifies the claim, and changes with each takeover. Two prefixes of one node have different claim IDs,
// unless 0.6.0 or older claimed both.
func (c claim) id() string { return c.Node + "/" + c.Nonce }

// writers returns all nodes that have ever claimed the prefix.
func (c claim) writers() []string { return append(slices.Clone(c.Former), c.Node) }

// inherits reports whether the restored node may take a prefix over.
func (s Succession) inherits(c claim) bool {
	isRestored := func(node string) bool { return slices.Contains(s.Nodes, node) }
	return slices.Contains(s.Merged, c.id()) || slices.ContainsFunc(c.writers(), isRestored)
}

// claim makes sure that the prefix belongs to this node, and returns the claim. It claims a free prefix, or takes a prefix over
// if the succession allows that. It then removes the used permission from the succession.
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

// addClaim claims an unclaimed prefix, and reads the claim back. If two nodes try at once, the slower node gets
// the faster node's claim.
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
