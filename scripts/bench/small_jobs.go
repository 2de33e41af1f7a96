package main

import (
	"fmt"
	"regexp"
	"time"
)

// everydayJobs returns the jobs that need no restart of the node.
func (s *smallServer) everydayJobs() []smallJob {
	return []smallJob{
		{"pages", s.viewPages},
		{"heavy SQL", s.query},
		{"withdrawal of a chart", s.withdrawChart},
		{"backup", s.backUp},
		{"checking the backup", func() error { return s.restore("--dry-run") }},
		{"import of an access log", s.importAccessLog},
		{"exclusion", s.exclude},
		{"Parquet export", s.export},
	}
}

// lacksMemory matches the message of a panel whose query ran out of memory. Its page still has the status 200.
var lacksMemory = regexp.MustCompile(`analytics-memory|(more|of|enough) memory`)

func (s *smallServer) viewPages() error {
	paths := []string{"/companies?owner=acme&period=1y", "/events?owner=acme&period=1y&country=DE"}
	for _, filter := range []string{"", "&country=DE", "&client=curl&platform=linux"} {
		paths = append(paths, "/?owner=acme&period=28d"+filter, "/?owner=acme&period=1y"+filter)
	}

	for _, path := range paths {
		page, err := s.view(path)
		if err != nil {
			return err
		}

		page, err = s.loadLate(page, latePanels)
		if err != nil {
			return err
		}
		if lacksMemory.MatchString(page) {
			return fmt.Errorf("a panel of %s lacks memory", path)
		}
	}
	return nil
}

func (s *smallServer) query() error {
	const (
		sources  = "select date_trunc('month', time), version, count(distinct origin_id) from events group by all order by 3 desc limit 9"
		upgrades = "select before, version, count(*) from " +
			"(select version, lag(version) over (partition by origin_id order by time) as before from events) group by all order by 3 desc limit 9"
	)

	if err := s.run("sql", sources); err != nil {
		return err
	}
	return s.run("sql", upgrades)
}

// withdrawChart serves a Helm index of 8 MB before and after a withdrawal.
func (s *smallServer) withdrawChart() error {
	const charts = 12_000

	origin := serveText("text/yaml", helmIndexOf(charts))
	defer origin.Close()
	route := fmt.Sprintf(catchAll, origin.URL)

	if err := s.apply(route); err != nil {
		return err
	}
	if err := s.updateCharts(charts); err != nil {
		return err
	}

	if err := s.apply(route + helmWithdrawal); err != nil {
		return err
	}
	return s.updateCharts(charts - charts/helmVersions)
}

func (s *smallServer) backUp() error {
	return s.run("backup", s.file("backup"), "--passphrase-file", s.file("passphrase"), "--require-statistics")
}

func (s *smallServer) restore(flags ...string) error {
	args := []string{"restore", s.file("backup"), "--passphrase-file", s.file("passphrase"), "--data-dir", s.file("restored")}
	return runCommand(s.execute(append(args, flags...)...))
}

func (s *smallServer) importAccessLog() error {
	inThePast := "time < '" + historyEnd.Format(time.DateOnly) + "'"
	before, err := s.count("select count(*) from events where " + inThePast)
	if err != nil {
		return err
	}

	if err := runCommand(s.importCommand(s.file(accessLog))); err != nil {
		return err
	}
	return s.awaitCount(inThePast, before+s.logLines)
}

func (s *smallServer) exclude() error {
	if err := s.run("create", "exclusion", "acme", "query=client=podman", "reason=Benchmark"); err != nil {
		return err
	}
	return s.awaitCount("client = 'podman' and counted", 0)
}

func (s *smallServer) export() error {
	_, err := s.lines("/v2/packages/acme/events?format=parquet&start_date=" + lastYear.from() + "&end_date=" + lastYear.to())
	return err
}

// awaitCount waits until this many events meet a condition, and until their totals are computed. It doesn't wait for an idle
// node, because the node keeps serving downloads.
func (s *smallServer) awaitCount(condition string, want int) error {
	return await("the events where "+condition, func() (bool, error) {
		time.Sleep(time.Second) // the query shouldn't be the job's main cost

		got, err := s.count("select count(*) from events where " + condition)
		if err != nil || got != want {
			return false, err
		}
		return s.hasTotals()
	})
}
