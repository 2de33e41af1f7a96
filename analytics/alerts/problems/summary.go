package problems

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/tallygate/tallygate/analytics/report/display"
	"github.com/tallygate/tallygate/cluster/member"
)

// Summary is the result of a check in a few words.
type Summary struct {
	Check    Check
	Problems List
	Text     string
	Unused   bool // there is nothing to check
}

// Summaries returns the results of all checks. The given list must contain all problems of these findings.
func (s *Findings) Summaries(list List) (all []Summary) {
	for _, check := range Checks() {
		sum := Summary{Check: check, Problems: list.Of(check)}
		sum.Text, sum.Unused = s.describe(check)
		if n := len(sum.Problems); n > 0 && check != Downloads {
			sum.Text, sum.Unused = count(n, "problem", "problems"), false
		}
		all = append(all, sum)
	}
	return all
}

// describe returns the summary text for a check that found no problem.
func (s *Findings) describe(check Check) (text string, unused bool) {
	c := &s.nodes
	var delay, skew time.Duration
	var free []uint64
	origins := map[string]bool{}
	for i := range c.Nodes {
		n := &c.Nodes[i]
		if delay = max(delay, EventDelay(n.Report)); n.Report != nil && n.Report.Vitals.DiskTotal > 0 {
			free = append(free, n.Report.Vitals.DiskFree)
		}
		for _, h := range n.Origins {
			if h.Checked {
				origins[h.Host] = true
			}
		}
	}
	switch check {
	case Downloads:
		up := c.named(func(n *Node) bool { return n.responds() && n.Gateway == nil })
		text = fmt.Sprintf("%d of %s", len(up), count(len(c.Nodes), "node answers", "nodes answer"))
		if len(c.Nodes) == 1 {
			text = "the server answers"
			if len(up) == 0 {
				text = "the server doesn’t answer"
			}
		}
		if drained := c.named(func(n *Node) bool { return n.State == member.StateDraining }); len(drained) > 0 {
			text += fmt.Sprintf(", %d drained", len(drained))
		}
		return text, false
	case Certificates:
		return orNone(s.hosts.certificates.Valid, "valid")
	case Domains:
		return orNone(s.hosts.served, "served")
	case Origins:
		if len(origins) > 0 {
			return fmt.Sprintf("no failed downloads, %d with failover reachable", len(origins)), false
		}
		return "no failed downloads", false
	case Releases:
		return s.releases.describe()
	case Changes:
		all, up := c.voters()
		if all == 1 {
			return "can be saved", false
		}
		return fmt.Sprintf("%d of %s, %d needed", up, count(all, "voter", "voters"), all/2+1), false
	case Statistics:
		if delay == 0 {
			return "all events stored", false
		}
		return "stored after " + display.Duration(delay), false
	case Disks:
		if len(free) > 0 {
			return display.Bytes(slices.Min(free)) + verb(free, " free", " free, or more"), false
		}
	case Clocks:
		offsets := c.clockOffsets()
		if len(offsets) < 2 {
			return "no jumps", false
		}
		for _, offset := range offsets {
			skew = max(skew, offset.Abs())
		}
		return fmt.Sprintf("within %d ms", skew.Milliseconds()+1), false
	case Backups:
		state := BackupStateOf(c.Nodes)
		if last := state.Complete(); !last.IsZero() {
			return "last at " + viewer{now: c.at}.moment(last), false
		}
		if state.Silence() != "" {
			return "unknown while " + state.Silence(), true
		}
		return cmp.Or(state.Flaw(), "none known"), true
	}
	return "unknown", true
}

func orNone(n int, state string) (text string, unused bool) {
	if n == 0 {
		return "none yet", true
	}
	return display.Number(int64(n)) + " " + state, false
}

// Effect returns what the problems mean for downloads, in a sentence.
func (l List) Effect() string {
	packages := map[string]bool{}
	var others []string
	for _, p := range l {
		switch {
		case !p.Critical():
		case p.blocks != "" && !slices.Contains(others, p.blocks):
			others = append(others, p.blocks)
		case p.Check == Origins && len(p.Packages) == 0:
			others = append(others, "images at "+p.Host)
		case p.Check == Origins:
			for _, id := range p.Packages {
				packages[id] = true
			}
		}
	}
	if len(packages) > 0 {
		others = slices.Insert(others, 0, count(len(packages), "package", "packages"))
	}
	switch {
	case len(others) > 0:
		return "Downloads continue, except for " + some(others) + "."
	case slices.ContainsFunc(l, Problem.endangersDownloads):
		return "Downloads continue, but some will fail within 14 days."
	}
	return continues
}
