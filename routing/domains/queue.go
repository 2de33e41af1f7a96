package domains

import "github.com/tallygate/tallygate/cluster/catalog"

// claimQueue decides which claim is checked next. One owner gets only some of the workers, so that claims in a zone whose name
// servers hang don't hold up those of other owners. The zero value is an empty queue.
type claimQueue struct {
	due     []string
	waiting map[string][]string // by owner: claims that were due while the owner had all its workers
	running map[string]string   // the owners of the claims that are being checked
}

// replace sets the claims that are due, in order.
func (q *claimQueue) replace(due []string) {
	q.due, q.waiting = due, map[string][]string{}
	if q.running == nil {
		q.running = map[string]string{}
	}
}

// start returns the ID of the next claim to check, or "" if none may start.
func (q *claimQueue) start(view *catalog.View) string {
	if len(q.running) >= workers {
		return ""
	}

	for owner, ids := range q.waiting {
		if len(ids) > 0 && q.hasRoom(owner) {
			q.waiting[owner], q.running[ids[0]] = ids[1:], owner
			return ids[0]
		}
	}

	for len(q.due) > 0 {
		d := view.Domain(q.due[0])
		q.due = q.due[1:]
		switch {
		case d == nil || q.running[d.ID] != "":
		case q.hasRoom(d.Owner):
			q.running[d.ID] = d.Owner
			return d.ID
		default:
			q.waiting[d.Owner] = append(q.waiting[d.Owner], d.ID)
		}
	}
	return ""
}

func (q *claimQueue) finish(id string) { delete(q.running, id) }

func (q *claimQueue) hasRoom(owner string) bool {
	checks := 0
	for _, other := range q.running {
		if other == owner {
			checks++
		}
	}
	return checks < ownerWorkers
}
