package welcome

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestText(t *testing.T) {
	listeners := []Listener{{"downloads", "[::]:8080", false}, {"admin pages", "127.0.0.1:8090", false}, {"DNS", "10.0.0.2:53", false}, {"gossip", ":7946", true}}
	listeners = append(listeners, Listener{"events", "localhost:7948", true}, Listener{"HTTPS", "[fe80::1]:443", false})
	tests := map[string]struct {
		node Node
		want []string
		not  string
	}{
		"first start": {
			Node{Program: "bin/tallygate", DataDir: "my data", Link: "http://a/link", Listeners: listeners},
			[]string{
				"http://a/link", "Where will people reach this gateway?", "bin/tallygate setup --data-dir 'my data'",
				"8080 everyone", "8090 this machine only", ":53 your network", "7946 nodes with the cluster key", "7948 this machine only", ":443 your network",
			},
			"People reach",
		},
		"later start with an address": {
			Node{Program: "tallygate", AdminURL: "https://gw.example.org", Public: "gw.example.org"},
			[]string{"Admin pages: https://gw.example.org/", "tallygate user sign-in-link Port", "at gw.example.org."},
			"Where will",
		},
	}
	for name, tt := range tests {
		text := strings.Join(strings.Fields(tt.node.Text()), " ")
		for _, want := range tt.want {
			assert.Contains(t, text, want, name)
		}
		assert.NotContains(t, text, tt.not, name)
	}
}
