package browser

import "testing"

func TestOnlyCanceledRequestsAreRecognized(t *testing.T) {
	for message, want := range map[string]bool{
		"htmx:afterRequest, [object HTMLElement]":        true,
		"htmx:sendAbort, [object HTMLElement]":           true,
		"htmx:sendAbort":                                 true,
		"htmx:sendError, [object HTMLElement]":           false,
		"htmx:timeout, [object HTMLElement]":             false,
		"Response Status Error Code 500 from /panel/top": false,
		"blocked by the policy: script-src inline":       false,
	} {
		if got := IsCanceledRequest(message); got != want {
			t.Errorf("IsCanceledRequest(%q) = %v, want %v", message, got, want)
		}
	}
}
