package main

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"os"
	"slices"
	"sync"
	"time"
)

// clusterDir holds a data directory and a log for each node. It is separate from .demo, the directory of the single-node demo. If
// other nodes joined that node, it would have no majority at the next `make run`.
const clusterDir = ".demo-cluster"

// pollInterval is the time between two looks at the nodes.
const pollInterval = 500 * time.Millisecond

// regions get one node each.
var regions = []string{"eu", "us", "ap"}

// cluster is the demo with three nodes.
type cluster struct {
	*options
	members []*member // the first one imports the made-up events
	stdout  io.Writer
}

// runCluster runs the origin and three nodes until ctx ends. Each line of stdin starts the stopped nodes again.
func runCluster(ctx context.Context, o *options, stdin io.Reader, stdout io.Writer) error {
	c := &cluster{options: o, stdout: stdout}
	defer c.close()

	err := c.run(ctx, stdin)
	if ctx.Err() != nil { // Ctrl-C during the start is no failure
		return nil
	}
	return err
}

func (c *cluster) run(ctx context.Context, stdin io.Reader) error {
	if err := c.open(ctx); err != nil {
		return err
	}

	first := c.members[0]
	origin, err := prepare(ctx, first.node, c.stdout)
	if err != nil {
		return fmt.Errorf("%w%s", err, first.logTail())
	}
	defer origin.Close()

	// Start all nodes before waiting for any of them. If the cluster exists from an earlier run, a single node has no majority.
	fmt.Fprintln(c.stdout, "Starting three nodes ...")
	for _, m := range c.members {
		if err := m.join(c.members); err != nil {
			return err
		}
	}
	if err := c.welcomeWhenComplete(ctx, origin.Addr); err != nil {
		return err
	}

	c.supervise(ctx, readEnter(ctx, stdin))
	fmt.Fprintln(c.stdout, "Stopping the nodes ...")
	return nil
}

// open creates the members, with their ports and logs. It starts none of them.
func (c *cluster) open(ctx context.Context) error {
	for _, region := range regions {
		m := newMember(*c.options, region)
		if _, err := m.status(ctx); err == nil {
			return fmt.Errorf("a node is running on %s already: stop it first", m.dataDir)
		}
		c.members = append(c.members, m)
	}

	ports, err := c.clusterPorts()
	if err != nil {
		return err
	}
	if err := os.MkdirAll(c.dataDir, 0o700); err != nil {
		return err
	}

	for i, m := range c.members {
		m.logFile, err = os.Create(m.dataDir + ".log")
		if err != nil {
			return err
		}
		m.at, m.log = ports[i], m.logFile
	}
	return nil
}

// close stops all nodes, and waits for them.
func (c *cluster) close() {
	var stopping sync.WaitGroup
	for _, m := range c.members {
		stopping.Go(func() {
			m.stop()
			m.logFile.Close()
		})
	}
	stopping.Wait()
}

// welcomeWhenComplete waits until the cluster can lose a node, and prints the welcome text. It makes several attempts,
// because on a slow disk an election can interrupt the backup or the creation of the link.
func (c *cluster) welcomeWhenComplete(ctx context.Context, origin string) error {
	const attempts = 3
	for attempt := 1; ; attempt++ {
		leader, err := c.waitComplete(ctx)
		if err != nil {
			return err
		}

		err = c.welcome(ctx, leader, origin)
		if err == nil || attempt == attempts {
			return err
		}
	}
}

// welcome sets up the first node, and prints the welcome text.
func (c *cluster) welcome(ctx context.Context, leader *member, origin string) error {
	fmt.Fprintln(c.stdout, "Backing up the made-up events ...")
	if _, err := setUp(ctx, c.members[0].node, origin); err != nil {
		return err
	}

	survivor := c.members[0]
	if survivor == leader {
		survivor = c.members[1]
	}
	link, err := survivor.signInLink(ctx)
	if err != nil {
		return err
	}

	_, err = io.WriteString(c.stdout, c.welcomeText(leader, survivor, link))
	return err
}

// supervise reports each node that stops, and starts the stopped nodes after Enter. It returns when ctx ends.
func (c *cluster) supervise(ctx context.Context, enter <-chan struct{}) {
	reported := map[*member]bool{}
	for {
		select {
		case <-ctx.Done():
			return
		case <-enter:
			c.startStopped()
			clear(reported)
		case <-time.After(pollInterval):
		}

		for _, m := range c.members {
			if m.hasEnded() && !reported[m] {
				fmt.Fprintf(c.stdout, "%s\nPress Enter to start it again.\n", m.exitText())
				reported[m] = true
			}
		}
	}
}

// startStopped starts the nodes whose processes have ended. It skips a node that is still stopping, because that node still holds
// its ports and its data.
func (c *cluster) startStopped() {
	if !slices.ContainsFunc(c.members, (*member).hasEnded) {
		fmt.Fprintln(c.stdout, "No node has stopped yet.")
		return
	}

	for _, m := range c.members {
		if !m.hasEnded() {
			continue
		}
		if err := m.join(c.members); err != nil {
			fmt.Fprintf(c.stdout, "%s: %v\n", m.name, err)
			continue
		}
		fmt.Fprintf(c.stdout, "%s is starting again, on the same ports. To kill it: %s\n", m.name, m.killCommand())
	}
}

// readEnter sends a value for each line of stdin. The channel stays open at the end of the input, so that the demo
// also runs without a terminal. Nobody waits for the goroutine, because a read from a terminal can't be canceled.
func readEnter(ctx context.Context, stdin io.Reader) <-chan struct{} {
	enter := make(chan struct{})
	go func() {
		for lines := bufio.NewScanner(stdin); lines.Scan(); {
			select {
			case enter <- struct{}{}:
			case <-ctx.Done():
				return
			}
		}
	}()
	return enter
}
