package notify

import (
	"context"
	"errors"
	"net/http"
	"sync"
	"time"
)

// Limits for the messages that are sent at the same time. Webhooks have no common limit, because a few users whose webhooks hang
// could use it up.
const (
	sendersPerUser = 4
	mailSenders    = 8 // mail servers limit the connections of a client
)

// outbox sends messages in the background, so that a slow or dead recipient delays no other user's messages. Its senders only talk
// to recipients. The duty's goroutine stores their results, so the leader's changes of a subscription never conflict.
type outbox struct {
	service *Service
	term    uint64

	userSlots map[string]slots // by user ID
	mailSlots slots

	senders  sync.WaitGroup
	finished chan attempt // senders wait here while the duty is busy with a round
}

// attempt is one try to deliver a message.
type attempt struct {
	sub      *Subscription // as it was when the attempt began
	progress *progress
	message  Message
	err      error
}

// errNotWanted ends an attempt whose message may no longer be sent.
var errNotWanted = errors.New("the recipient may no longer get the message")

func (s *Service) newOutbox(term uint64) *outbox {
	return &outbox{service: s, term: term, userSlots: map[string]slots{}, mailSlots: make(slots, mailSenders), finished: make(chan attempt)}
}

// sendNext starts to send the next pending message of a subscription, if that is due. A subscription has one attempt at a time,
// so its messages arrive in order.
func (o *outbox) sendNext(ctx context.Context, sub *Subscription, p *progress) {
	if len(sub.Pending) == 0 || p.isSending {
		return
	}

	message, wasRefused := sub.next()
	if p.pausesForContent && !wasRefused {
		p.nextAttempt = time.Time{}
	}
	if !o.service.mayAttempt(sub, p) {
		return
	}
	p.isSending = true

	user := sub.quotaID()
	if o.userSlots[user] == nil {
		o.userSlots[user] = make(slots, sendersPerUser)
	}
	needed := []slots{o.userSlots[user]}
	if sub.Channel == Email {
		needed = append(needed, o.mailSlots)
	}

	sub.cosigners = sub.cosigningKeys(o.service.opts.View(), p.sameAddress, message)
	a := attempt{sub: sub, progress: p, message: message}
	o.senders.Go(func() {
		a.err = o.send(ctx, a, needed)
		select {
		case o.finished <- a:
		case <-ctx.Done():
		}
	})
}

// slots is a semaphore.
type slots chan struct{}

// send waits for one of each of the needed slots, and then sends the message.
func (o *outbox) send(ctx context.Context, a attempt, needed []slots) error {
	for _, limit := range needed {
		select {
		case limit <- struct{}{}:
			defer func() { <-limit }()
		case <-ctx.Done():
			return ctx.Err()
		}
	}

	// The wait may have taken minutes, in which the user may have unsubscribed or lost access.
	view := o.service.opts.View()
	if secret(view, a.sub.HolderID(), a.sub.ID) == nil || !a.sub.mayGet(view, a.message) {
		return errNotWanted
	}
	return o.service.send(ctx, a.sub, a.message)
}

// recordUntil records the attempts that finish before the next round is due, or before ctx ends.
func (o *outbox) recordUntil(ctx context.Context, nextRound <-chan time.Time) {
	for {
		select {
		case a := <-o.finished:
			o.record(ctx, a)
		case <-nextRound:
			return
		case <-ctx.Done():
			return
		}
	}
}

// record stores the result of an attempt. After a delivery, it starts to send the subscription's next message.
func (o *outbox) record(ctx context.Context, a attempt) {
	s, p := o.service, a.progress
	p.isSending = false

	if ctx.Err() != nil {
		return // the next leader repeats the message
	}
	if errors.Is(a.err, errNotWanted) {
		return // the next round removes the message
	}

	sub, err := s.Get(a.sub.HolderID(), a.sub.ID) // rounds may have added messages during the attempt
	if err != nil {
		return // it was deleted, or the next round logs why it can't be read
	}

	if a.err != nil {
		o.recordUndelivered(ctx, sub, a)
		if s.followsCluster(sub) {
			s.watchUsable(s.list(""))
		}
		return
	}

	if s.followsCluster(sub) {
		s.setUnusable(false) // even if the next message fails
	}

	sub.dropRefusedBefore(a.message.ID, s.opts.Now())
	sub.removePending(a.message.ID)
	sub.Problem = ""
	stored := s.store(ctx, o.term, sub)
	if stored {
		p.nextAttempt, p.pause = time.Time{}, 0
		o.sendNext(ctx, sub, p)
	}
}

// recordUndelivered delays the next attempt, and stores why a message wasn't delivered.
func (o *outbox) recordUndelivered(ctx context.Context, sub *Subscription, a attempt) {
	s := o.service
	now := s.opts.Now()
	a.progress.backOff(a.err, now)
	s.logger.Warn("notification not delivered", "subscription", sub.ID, "message", a.message.ID, "pause", a.progress.pause, "err", a.err)

	problem := a.err.Error()
	switch {
	case asksToStop(a.err, sub.Channel):
		sub.Confirmed = false
		sub.Pending = nil
		problem += "; no more messages are sent until a test message arrives"
	case now.Sub(a.message.CreatedAt) > maxAge:
		sub.removePending(a.message.ID)
	case refusesContent(a.err):
		sub.moveBehind(a.message.ID)
	case sub.Problem == problem:
		return // it is already stored
	}

	sub.Problem = problem
	s.store(ctx, o.term, sub)
}

// asksToStop reports whether a webhook wants no more messages. Standard Webhooks signal this with status 410, and Discord also
// with 404.
func asksToStop(err error, channel Channel) bool {
	rejected, ok := errors.AsType[*statusError](err)
	if !ok {
		return false
	}

	deletedAtDiscord := channel == Discord && rejected.code == http.StatusNotFound
	return rejected.code == http.StatusGone || deletedAtDiscord
}
