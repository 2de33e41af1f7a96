package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/url"
	"os"
	"strconv"
	"time"
)

type profileCommand struct {
	remote
	Kind string        `arg:"" optional:"" default:"cpu" enum:"cpu,heap,allocs,goroutine,mutex,block,trace" help:"Kind of profile: cpu, heap, allocs, goroutine, mutex, block or trace. Default: cpu."`
	For  time.Duration `env:"-" default:"30s" help:"Duration of cpu, mutex, block and trace profiles." placeholder:"DURATION"`
	File string        `env:"-" help:"Output file. Default: KIND.pprof in the current directory. - writes to standard output." placeholder:"FILE"`
}

func (c *profileCommand) Run(ctx context.Context, env *environment) error {
	if c.For < time.Second {
		return usage("--for %s: must be at least 1s", c.For)
	}
	query := url.Values{}
	switch c.Kind {
	case "cpu", "mutex", "block", "trace":
		query.Set("seconds", strconv.Itoa(int(c.For.Seconds())))
	}
	profile, err := c.send(ctx, "GET", "/debug/pprof/"+c.Kind, query, nil)
	if err != nil {
		return err
	}
	defer profile.Body.Close()
	c.File = cmp.Or(c.File, c.Kind+".pprof")
	file, err := createOutput(env, c.File, os.O_TRUNC)
	if err != nil {
		return err
	}
	if _, err := io.Copy(file, profile.Body); err != nil {
		return errors.Join(err, file.discard())
	}
	if err := file.Close(); err != nil {
		return err
	}
	tool := "pprof -symbolize=none -http=:" // the profile contains the names; the stripped binary would give wrong ones
	if c.Kind == "trace" {
		tool = "trace"
	}
	_, err = fmt.Fprintf(file.messages, "saved to %[1]s; view it with: go tool %[2]s %[1]s\n", file.name, tool)
	return err
}
