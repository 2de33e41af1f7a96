package cli

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"github.com/tallygate/tallygate/analytics/imports"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
	"github.com/tallygate/tallygate/node/api"
	"github.com/tallygate/tallygate/node/api/wire"
)

// keys returns the idempotency key of a file, which is the SHA-256 of its decompressed content, and the keys of beginnings
// of the file that may already be imported. With these keys, the node imports only the new lines of a log that has grown.
func (c *importCommand) keys(ctx context.Context, f io.ReadSeeker) (key string, earlier []string, err error) {
	known, err := c.imported(ctx)
	if err != nil {
		return "", nil, err
	}
	sizes := slicesx.Map(known, func(i wire.Import) int64 { return i.Size })
	key, earlier, err = imports.ContentKeys(f, sizes)
	if err != nil {
		return "", nil, err
	}
	if _, err := f.Seek(0, io.SeekStart); err != nil {
		return "", nil, err
	}
	in := bufio.NewReader(f)
	if head, _ := in.Peek(4); imports.IsCompressed(head) { // an error will occur again when the file is sent
		// If decompression fails, keep the key of the compressed bytes, and let the node report the damage. Otherwise, add that
		// key to the earlier keys, because stored imports may have it: of gzip from 0.1.0, and of zstd up to 0.9.0.
		if text, grown, err := keysOfCompressed(in, sizes); err == nil {
			key, earlier = text, append(append(grown, earlier...), key)
		}
	}
	_, err = f.Seek(0, io.SeekStart)
	return key, likeliestKeys(earlier, known), err
}

// keysOfCompressed is [imports.ContentKeys] for the content of a compressed file.
func keysOfCompressed(compressed io.Reader, sizes []int64) (key string, beginnings []string, err error) {
	text, err := imports.Decompress(compressed, false)
	if err != nil {
		return "", nil, err
	}
	return imports.ContentKeys(text, sizes)
}

// maxContinues is the number of keys that fit into a header of most proxies.
const maxContinues = 100

// likeliestKeys selects at most maxContinues keys to send. It prefers keys that match a known import, and then keys of
// longer prefixes. Keys without a match fill the remaining room: the node also knows imports that the list
// lacks, such as those of other owners.
func likeliestKeys(keys []string, known []wire.Import) []string {
	if len(keys) <= maxContinues {
		return keys
	}
	ids, owners, targets := map[string]bool{}, map[string]bool{}, map[string]bool{}
	for _, i := range known {
		ids[i.ID], owners[i.Owner], targets[i.Target] = true, true, true
	}
	var has, others []string
	for _, key := range keys {
		found := false
		for owner := range owners {
			for target := range targets {
				found = found || ids[imports.IDOf(owner, target, strings.TrimSuffix(key, imports.CutLine))]
			}
		}
		if found {
			has = append(has, key)
		} else {
			others = append(others, key)
		}
	}
	all := append(others, has...)
	return all[len(all)-maxContinues:]
}

// importsPage is the largest page of imports. A node that ignores [wire.AllParam], as 0.4.0 does, accepts the upload all the same.
// Without the further pages, a log that has grown would count twice there.
const importsPage = 100

// imported returns the owner's finished imports.
func (c *importCommand) imported(ctx context.Context) (all []wire.Import, err error) {
	query := url.Values{"status": {"done"}, "per_page": {strconv.Itoa(importsPage)}, wire.AllParam: {"true"}}
	for {
		page, err := c.importsOf(ctx, query)
		all = append(all, page...)
		if err != nil || len(page) != importsPage {
			return all, err
		}
		query.Set("after", page[len(page)-1].ID)
	}
}

const noList = "nothing was imported, because the earlier imports can't be listed"

func (c *importCommand) importsOf(ctx context.Context, query url.Values) ([]wire.Import, error) {
	resp, err := c.do(ctx, http.MethodGet, "/v2/imports/"+url.PathEscape(c.Owner), query, nil)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	switch resp.StatusCode {
	case http.StatusOK:
	case http.StatusUnauthorized, http.StatusForbidden, http.StatusNotFound:
		return nil, nil // the upload will report the same problem
	default: // without the list, a log that has grown would be imported in full
		var e api.Error
		_ = json.NewDecoder(resp.Body).Decode(&e) // a proxy may have answered
		return nil, fmt.Errorf("%s: %s", noList, cmp.Or(e.Message, resp.Status))
	}
	var list struct {
		Imports []wire.Import `json:"event_imports"`
	}
	if err := json.NewDecoder(resp.Body).Decode(&list); err != nil {
		return nil, fmt.Errorf("%s: %w", noList, err)
	}
	return list.Imports, nil
}
