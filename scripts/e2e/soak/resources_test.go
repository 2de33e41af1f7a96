package soak

import (
	"context"
	"encoding/csv"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// resource is a metric that must not grow during the run.
type resource struct {
	name   string
	metric string
	// slack is the allowed growth from the first third of the run to its end, in addition to 10%.
	slack  float64
	memory bool
}

var monitored = []resource{
	{"goroutines", "go_goroutines", 40, false},
	{"open files", "process_open_fds", 40, false},
	{"Go heap in bytes", "go_memstats_heap_alloc_bytes", 16 << 20, true},
	{"resident bytes", "process_resident_memory_bytes", 64 << 20, true},
}

type sample struct {
	at     time.Time
	values []float64 // in the order of monitored
}

// monitor samples the metrics of all nodes until the test ends.
type monitor struct {
	mu      sync.Mutex
	samples map[*node][]sample
}

func (c *testCluster) startMonitor(path string) *monitor {
	c.t.Helper()
	out := io.Discard
	if path != "" {
		file, err := os.Create(path)
		require.NoError(c.t, err)
		c.t.Cleanup(func() { file.Close() })
		out = file
	}
	table := csv.NewWriter(out)
	head := []string{"time", "node"}
	for _, r := range monitored {
		head = append(head, r.name)
	}
	_ = table.Write(head)
	m := &monitor{samples: map[*node][]sample{}}
	ctx, stop := context.WithCancel(context.Background())
	var done sync.WaitGroup
	done.Go(func() {
		pace := time.NewTicker(2 * time.Second)
		defer pace.Stop()
		for {
			for _, n := range c.nodes {
				now, err := n.sample()
				if err != nil {
					continue // it is down or paused
				}
				m.mu.Lock()
				m.samples[n] = append(m.samples[n], now)
				m.mu.Unlock()
				row := []string{now.at.UTC().Format(time.RFC3339), n.name}
				for _, v := range now.values {
					row = append(row, strconv.FormatFloat(v, 'f', 0, 64))
				}
				_ = table.Write(row)
			}
			table.Flush()
			select {
			case <-ctx.Done():
				return
			case <-pace.C:
			}
		}
	})
	c.t.Cleanup(func() { stop(); done.Wait() })
	return m
}

// latest returns the newest sample of a node.
func (m *monitor) latest(n *node) sample {
	m.mu.Lock()
	defer m.mu.Unlock()
	all := m.samples[n]
	if len(all) == 0 {
		return sample{values: make([]float64, len(monitored))}
	}
	return all[len(all)-1]
}

// checkGrowth checks that a node's resources didn't grow under constant load, and that it releases
// them afterwards.
func (m *monitor) checkGrowth(t *testing.T, n *node, start time.Time, idle sample) {
	t.Helper()
	m.mu.Lock()
	var steady []sample
	for _, one := range m.samples[n] {
		if passed := one.at.Sub(start); passed > *duration/3 && passed < *duration {
			steady = append(steady, one)
		}
	}
	m.mu.Unlock()
	for i, r := range monitored {
		x, y := minimums(steady, i)
		if len(x) < 3 {
			t.Errorf("%s: the run was too short for a trend", r.name)
			continue
		}
		slope, middle := fit(x, y)
		growth := slope * (x[len(x)-1] - x[0])
		t.Logf("%s of %s: %.0f in the middle, %+.0f in the last two thirds", r.name, n.name, middle, growth)
		if growth > middle/10+r.slack {
			t.Errorf("%s of %s grew by %.0f in %v", r.name, n.name, growth, *duration*2/3)
		}
	}
	// Idle connections are closed after two minutes.
	for deadline := time.Now().Add(5 * time.Minute); ; time.Sleep(time.Second) {
		var left []string
		now := m.latest(n)
		for i, r := range monitored {
			if !r.memory && now.values[i] > idle.values[i]*1.1+10 {
				left = append(left, fmt.Sprintf("%s %.0f, %.0f before the load", r.name, now.values[i], idle.values[i]))
			}
		}
		if len(left) == 0 {
			t.Logf("%s released its resources: %v before the load, %v after", n.name, idle.values, now.values)
			return
		}
		if time.Now().After(deadline) {
			t.Errorf("%s didn't release its resources after the load: %s", n.name, strings.Join(left, "; "))
			_, goroutines, err := n.admin("/debug/pprof/goroutine?debug=1")
			t.Logf("%.20000s %v", goroutines, err)
			return
		}
	}
}

// minimums splits the samples into 20 spans and returns the lowest value of each, by time in
// seconds. This ignores memory before a garbage collection, and short peaks during faults.
func minimums(samples []sample, value int) (x, y []float64) {
	size := max(1, len(samples)/20)
	for span := range slices.Chunk(samples, size) {
		low := slices.MinFunc(span, func(a, b sample) int { return int(a.values[value] - b.values[value]) })
		x, y = append(x, float64(low.at.UnixMilli())/1000), append(y, low.values[value])
	}
	return x, y
}

// fit returns the slope of a linear regression and the mean of y.
func fit(x, y []float64) (slope, middle float64) {
	var mx, my float64
	for i := range x {
		mx, my = mx+x[i]/float64(len(x)), my+y[i]/float64(len(y))
	}
	var covariance, variance float64
	for i := range x {
		covariance += (x[i] - mx) * (y[i] - my)
		variance += (x[i] - mx) * (x[i] - mx)
	}
	return covariance / variance, my
}

var adminClient = &http.Client{Timeout: 5 * time.Second}

// admin sends a GET request to a node's admin listener.
func (n *node) admin(path string) (int, string, error) {
	req, err := http.NewRequest(http.MethodGet, "http://"+n.address+":8090"+path, nil)
	if err != nil {
		return 0, "", err
	}
	req.Header.Set("Authorization", "Bearer "+adminToken)
	resp, err := adminClient.Do(req)
	if err != nil {
		return 0, "", err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	return resp.StatusCode, string(body), err
}

// alive returns the number of members that a node reports as alive.
func (n *node) alive() (int, error) {
	_, body, err := n.admin("/v1/cluster")
	if err != nil {
		return 0, err
	}
	var cluster struct{ Members []struct{ State string } }
	if err := json.Unmarshal([]byte(body), &cluster); err != nil {
		return 0, err
	}
	alive := 0
	for _, m := range cluster.Members {
		if m.State == "alive" {
			alive++
		}
	}
	return alive, nil
}

func (n *node) sample() (sample, error) {
	_, body, err := n.admin("/metrics")
	if err != nil {
		return sample{}, err
	}
	s := sample{at: time.Now(), values: make([]float64, len(monitored))}
	for i, r := range monitored {
		_, after, _ := strings.Cut(body, "\n"+r.metric+" ")
		text, _, _ := strings.Cut(after, "\n")
		if s.values[i], err = strconv.ParseFloat(text, 64); err != nil {
			return s, fmt.Errorf("%s: %w", r.metric, err)
		}
	}
	return s, nil
}
