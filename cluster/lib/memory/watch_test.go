package memory

import (
	"log/slog"
	"testing"
	"time"
)

func TestALackIsShownForAnHour(t *testing.T) {
	w := &Watch{total: 512 << 20, log: slog.New(slog.DiscardHandler)}
	now := time.Date(2026, 12, 1, 0, 0, 0, 0, time.UTC)
	for _, step := range []struct {
		name   string
		after  time.Duration
		used   int64
		faults uint
		lacks  bool
	}{
		{"a cold start", 0, 80 << 20, 900, false},
		{"an import", time.Minute, 360 << 20, 1800, false},
		{"other programs take the rest", time.Minute, 200 << 20, 9000, true},
		{"soon afterwards", 59 * time.Minute, 200 << 20, 9000, true},
		{"an hour later", 2 * time.Minute, 200 << 20, 9000, false},
		{"a container near its limit", time.Minute, 480 << 20, 9000, true},
	} {
		now = now.Add(step.after)
		w.judge(now, step.used, step.faults)
		if err := w.Lack(now); (err != nil) != step.lacks {
			t.Errorf("%s: got %v", step.name, err)
		}
	}
}
