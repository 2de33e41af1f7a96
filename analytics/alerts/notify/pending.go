package notify

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"slices"

	"github.com/tallygate/tallygate/cluster/catalog"
)

const (
	// maxPending is the maximum number of undelivered messages of a subscription.
	maxPending = 20

	// maxSubscriptionBytes is the size of a subscription's JSON up to which it takes messages. The rest is for the encryption.
	maxSubscriptionBytes = catalog.MaxSecretBytes - 1<<10

	// maxSealedPerCommand is the size of all subscriptions in one command. The rest is for their names and their encoding.
	maxSealedPerCommand = catalog.MaxCommandBytes / 2
)

// trimPending keeps the newest pending messages that fit into the subscription's secret. One command stores the messages of
// many users, and the catalog would refuse all of them if a single subscription were too large.
func (sub *Subscription) trimPending() error {
	if len(sub.Pending) == 0 {
		return nil
	}

	empty := *sub
	empty.Pending = nil
	encoded, err := json.Marshal(&empty)
	if err != nil {
		return err
	}
	room := maxSubscriptionBytes - len(encoded)

	var kept []Message
	for _, m := range slices.Backward(sub.Pending) {
		encoded, err := json.Marshal(m)
		if err != nil {
			return err
		}
		if len(kept) < maxPending && len(encoded) < room {
			kept = append(kept, m)
			room -= len(encoded) + len(",")
		}
	}

	slices.Reverse(kept)
	sub.Pending = kept
	return nil
}

// removePending removes a message from the pending ones, if it is still among them.
func (sub *Subscription) removePending(id string) {
	sub.Pending = slices.DeleteFunc(sub.Pending, func(m Message) bool { return m.ID == id })
	sub.Refused = slices.DeleteFunc(sub.Refused, func(refused string) bool { return refused == id })
}

// storeAnnounced stores the record of what was announced, and the recipients with their new messages. It uses one command, so
// that a change of leader neither loses nor repeats a message.
//
// If they don't fit into one command, the largest subscriptions are stored first, in commands of their own. Only these can get a
// message twice, if the leader fails before it has stored the record.
func (s *Service) storeAnnounced(ctx context.Context, term uint64, record *catalog.Secret, announced any, recipients []*Subscription) error {
	withRecord, err := s.seal(record.ID, record.Name, record.Version, announced)
	if err != nil {
		return err
	}

	var ops []catalog.Op
	for _, sub := range recipients {
		saved, err := s.save(sub)
		if err != nil {
			return err
		}
		ops = append(ops, saved.Ops...)
	}
	slices.SortFunc(ops, func(a, b catalog.Op) int { return cmp.Compare(len(a.Secret.Sealed), len(b.Secret.Sealed)) })

	commands, size := []*catalog.Command{withRecord}, 0
	for _, op := range ops {
		last := commands[len(commands)-1]
		size += len(op.Secret.Sealed)
		if size <= maxSealedPerCommand && len(last.Ops) < catalog.MaxOps {
			last.Ops = append(last.Ops, op)
		} else {
			commands, size = append(commands, s.command(op)), len(op.Secret.Sealed)
		}
	}

	for _, cmd := range slices.Backward(commands) {
		result, err := s.opts.ProposeAs(ctx, term, cmd)
		if err := errors.Join(err, result.Err()); err != nil {
			return err
		}
	}
	return nil
}
