package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"
)

const (
	logLines = 1_000_000
	// goatcounterLimit ends GoatCounter's import, which would take much longer than the rest of this part.
	goatcounterLimit = 2 * time.Minute
)

// logs measures the import of an access log, beside GoAccess and GoatCounter. All have both cores.
func (b *bench) logs() error {
	dir, err := os.MkdirTemp("", "tallygate-bench-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)

	log, small := filepath.Join(dir, "access.log"), filepath.Join(dir, "small.log")
	if err := errors.Join(writeAccessLog(log, logLines), writeAccessLog(small, logLines/4)); err != nil {
		return err
	}

	fmt.Printf("%d lines of the combined format, all downloads\n", logLines)
	if err := runGoAccess(log, dir); err != nil {
		return fmt.Errorf("GoAccess: %w", err)
	}
	if err := b.runGoatCounterImport(log); err != nil {
		return fmt.Errorf("GoatCounter: %w", err)
	}

	if err := b.importIntoNewNode("Tallygate", log, logLines); err != nil {
		return err
	}
	if err := b.importIntoNewNode("Tallygate, a quarter of the lines", small, logLines/4); err != nil {
		return err
	}

	m, err := b.startWithHistory(10_000_000)
	if err != nil {
		return err
	}
	defer m.stop()
	return m.importTwice("Tallygate with 10 million events and "+backupMemory, log, logLines)
}

// writeAccessLog writes the downloads of the last 30 days.
func writeAccessLog(path string, lines int) error {
	f, err := os.Create(path)
	if err != nil {
		return err
	}
	defer f.Close()

	platforms := []string{"linux-amd64", "linux-arm64", "darwin-arm64", "windows-amd64"}
	agents := []string{
		"curl/8.5.0", "Wget/1.21.4", "Go-http-client/1.1", "python-requests/2.32.3", "ansible-httpget",
		"Mozilla/5.0 (X11; Linux x86_64; rv:128.0) Gecko/20100101 Firefox/128.0",
	}
	const period = 30 * 24 * time.Hour
	start := time.Now().Add(-period - time.Hour)
	random := rand.New(rand.NewPCG(1, 2))

	w := bufio.NewWriter(f)
	for i := range lines {
		at := start.Add(period / time.Duration(lines) * time.Duration(i))
		client := random.IntN(100_000) // in 198.18.0.0/15, which is for benchmarks
		fmt.Fprintf(w, "198.%d.%d.%d - - [%s] \"GET /dl/1.%d.0/%s.tgz HTTP/1.1\" 200 4378624 \"-\" %q\n",
			18+client>>16, client>>8&255, client&255, at.Format("02/Jan/2006:15:04:05 -0700"),
			random.IntN(20), platforms[random.IntN(len(platforms))], agents[client%len(agents)])
	}
	return w.Flush()
}

func cpuOf(cmd *exec.Cmd) time.Duration {
	return cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
}

func tenths(d time.Duration) time.Duration { return d.Round(100 * time.Millisecond) }

func runGoAccess(log, dir string) error {
	cmd := exec.Command("goaccess", log, "--log-format=COMBINED", "--no-progress", "--no-global-config", "-o", filepath.Join(dir, "report.json"))
	start := time.Now()
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%w\n%s", err, out)
	}

	fmt.Printf("  GoAccess, which stores no line: %v, %v of CPU time\n", tenths(time.Since(start)), tenths(cpuOf(cmd)))
	return nil
}

// runGoatCounterImport reports how many lines GoatCounter stores within [goatcounterLimit].
func (b *bench) runGoatCounterImport(log string) error {
	c, err := b.goatcounterCollector()
	if err != nil {
		return err
	}
	defer c.stop()

	db := goatcounterDatabase(c.dir)
	if out, err := exec.Command(b.goatcounter, "db", "create", "apitoken", "-db", db, "-name", "bench", "-user", "1", "-perm", "count").CombinedOutput(); err != nil {
		return fmt.Errorf("%w\n%s", err, out)
	}
	token, err := exec.Command(b.goatcounter, "db", "query", "-db", db, "-format", "csv", "select token from api_tokens").Output()
	if err != nil {
		return err
	}

	ctx, cancel := context.WithTimeout(context.Background(), goatcounterLimit)
	defer cancel()
	cmd := exec.CommandContext(ctx, b.goatcounter, "import", "-site", "http://"+c.Gateway, "-format", "combined", "-silent", log)
	cmd.Env = append(os.Environ(), "GOATCOUNTER_API_KEY="+strings.Fields(string(token))[1])

	start := time.Now()
	if out, err := cmd.CombinedOutput(); err != nil && ctx.Err() == nil {
		return fmt.Errorf("%w\n%s", err, out)
	}
	elapsed := time.Since(start)
	server, cpuErr := c.cpu()
	c.halt() // it stores the lines that it has received

	rows, err := c.rows()
	fmt.Printf("  goatcounter import, for at most %v: %d lines stored in %v, %v of CPU time\n", goatcounterLimit, rows, tenths(elapsed), tenths(server+cpuOf(cmd)))
	return errors.Join(cpuErr, err)
}

func (b *bench) importIntoNewNode(name, log string, lines int) error {
	node, err := startNode(b.binary, 2)
	if err != nil {
		return err
	}
	defer node.stop()
	return (&meter{process: node}).importTwice(name, log, lines)
}

// importTwice measures an import until reports include it, and its repetition.
func (m *meter) importTwice(name, log string, lines int) error {
	for _, what := range []string{name, "  repeated"} {
		if err := m.awaitIdle(); err != nil {
			return err
		}

		cmd := m.cli("import", log, "--owner", "acme", "--package", "rocket")
		start := time.Now()
		m.measure(what, cmd.Run)
		elapsed := time.Since(start)

		stored, err := m.count("SELECT count(*) FROM downloads WHERE unique_id LIKE 'log:%'")
		if err = errors.Join(m.err, err); err != nil {
			return err
		}
		if stored != lines {
			return fmt.Errorf("%s: got %d downloads of %d lines", what, stored, lines)
		}

		used := m.costs[len(m.costs)-1]
		fmt.Printf("  %s: %v, %v of CPU time, %d MB of memory in the node\n", what, tenths(elapsed), tenths(used.cpu+cpuOf(cmd)), used.memory/1e6)
	}
	return nil
}
