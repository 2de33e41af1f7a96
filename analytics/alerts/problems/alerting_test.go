package problems

import (
	"testing"
	"time"
)

func TestBrokenAlertsAreAFaultAfterAnHour(t *testing.T) {
	now := time.Now()
	for age, want := range map[time.Duration]int{59 * time.Minute: 0, time.Hour: 1} {
		if got := NotificationFaults(now.Add(-age), []string{"it fails"}, now); len(got) != want {
			t.Errorf("notifications after %v: got %v, want %d faults", age, got, want)
		}
		if got := HeartbeatFaults(age, "it fails"); len(got) != want {
			t.Errorf("heartbeat after %v: got %v, want %d faults", age, got, want)
		}
	}
}

func TestAHeartbeatWithoutNotificationsContinues(t *testing.T) {
	if got := NotificationFaults(time.Time{}, nil, time.Now()); got != nil {
		t.Errorf("got %v, want no fault that could stop the heartbeat", got)
	}
}
