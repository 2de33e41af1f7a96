package main

import (
	"bufio"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"sync"
	"time"
)

// sendPlan configures a load that repeats one request at a fixed rate.
type sendPlan struct {
	Address  string
	Request  string // complete HTTP request
	Rate     int    // per second
	Duration time.Duration
}

// rateResult is the result of a sendPlan. Latencies count from the time when a request was due, so
// that they include the wait for a blocked server.
type rateResult struct {
	Answered, Refused int           // Refused includes requests without a response
	Late              time.Duration // 99th percentile of the time from due to sent
	P50, P99, Max     time.Duration
	Elapsed           time.Duration
}

func (o rateResult) String() string {
	short := func(d time.Duration) time.Duration { return d.Round(10 * time.Microsecond) }
	return fmt.Sprintf("p50 %v, p99 %v, max %v, %d of %d rejected, 99 %% sent with a delay of up to %v",
		short(o.P50), short(o.P99), short(o.Max), o.Refused, o.Answered+o.Refused, short(o.Late))
}

const (
	sendConnections = 256 // used in turn
	sendTimeout     = 10 * time.Second
)

// runSender reads a plan and writes its result. wrk can't do this: it waits for a response before
// it sends again. vegeta measures latencies from the time of sending, and needs more than one core
// for 4,000 requests per second.
func runSender(in io.Reader, out io.Writer) error {
	var p sendPlan
	if err := json.NewDecoder(in).Decode(&p); err != nil {
		return err
	}
	results := make([]sender, sendConnections)
	var wg sync.WaitGroup
	begin := time.Now()
	for i := range results {
		wg.Go(func() { results[i].run(p, begin, i) })
	}
	wg.Wait()
	o := rateResult{Elapsed: time.Since(begin)}
	var latencies, late []time.Duration
	var err error
	for _, s := range results {
		latencies, late = append(latencies, s.latencies...), append(late, s.late...)
		o.Refused += s.refused
		err = cmp.Or(err, s.err)
	}
	if len(latencies) == 0 {
		return fmt.Errorf("no request was accepted: %w", err)
	}
	slices.Sort(latencies)
	slices.Sort(late)
	o.Answered, o.Late = len(latencies), percentile(late, 0.99)
	o.P50, o.P99, o.Max = percentile(latencies, 0.5), percentile(latencies, 0.99), percentile(latencies, 1)
	return json.NewEncoder(out).Encode(o)
}

// sender holds the results of one connection, which it reopens if the server closes it.
type sender struct {
	latencies, late []time.Duration
	refused         int
	err             error // the last one
}

func (s *sender) run(p sendPlan, begin time.Time, first int) {
	var c connection
	defer func() { c.close() }()
	end := begin.Add(p.Duration + sendTimeout)
	step := time.Second / time.Duration(p.Rate)
	for at := time.Duration(first) * step; at < p.Duration; at += sendConnections * step {
		due := begin.Add(at)
		time.Sleep(time.Until(due))
		s.late = append(s.late, time.Since(due))
		if err := c.send(p, end); err != nil {
			s.refused, s.err = s.refused+1, err
			continue
		}
		s.latencies = append(s.latencies, time.Since(due))
	}
}

type connection struct {
	net.Conn // nil if closed
	answers  *bufio.Reader
}

func (c *connection) close() {
	if c.Conn != nil {
		c.Close()
		c.Conn = nil
	}
}

// send sends a request and reads the whole response.
func (c *connection) send(p sendPlan, end time.Time) (err error) {
	if c.Conn == nil {
		if c.Conn, err = net.DialTimeout("tcp", p.Address, time.Until(end)); err != nil {
			return err
		}
		c.answers = bufio.NewReader(c.Conn)
		if err := c.SetDeadline(end); err != nil {
			return err
		}
	}
	if _, err := io.WriteString(c, p.Request); err != nil {
		c.close()
		return err
	}
	resp, err := http.ReadResponse(c.answers, nil)
	if err != nil {
		c.close()
		return err
	}
	_, err = io.Copy(io.Discard, resp.Body)
	if err != nil || resp.Close {
		c.close()
	}
	if err == nil && resp.StatusCode/100 != 2 {
		err = errors.New(resp.Status)
	}
	return err
}

// percentile returns a quantile of sorted durations.
func percentile(sorted []time.Duration, q float64) time.Duration {
	if len(sorted) == 0 {
		return 0
	}
	return sorted[int(q*float64(len(sorted)-1))].Round(time.Microsecond)
}
