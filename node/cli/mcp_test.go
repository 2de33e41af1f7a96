package cli

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/modelcontextprotocol/go-sdk/mcp"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestMCPForwardsToolsOfTheNode(t *testing.T) {
	server := mcp.NewServer(&mcp.Implementation{Name: "node", Version: "1"}, nil)
	server.AddTool(&mcp.Tool{Name: "echo", InputSchema: map[string]any{"type": "object"}}, func(_ context.Context, call *mcp.CallToolRequest) (*mcp.CallToolResult, error) {
		text := call.Extra.Header.Get("Authorization") + " " + string(call.Params.Arguments)
		return &mcp.CallToolResult{Content: []mcp.Content{&mcp.TextContent{Text: text}}, IsError: true}, nil
	})
	mux := http.NewServeMux()
	mux.Handle("/v1/mcp", mcp.NewStreamableHTTPHandler(func(*http.Request) *mcp.Server { return server }, &mcp.StreamableHTTPOptions{Stateless: true, JSONResponse: true}))
	node := httptest.NewServer(mux)
	defer node.Close()
	defer http.DefaultClient.CloseIdleConnections()

	fromCommand, toAssistant := io.Pipe()
	fromAssistant, toCommand := io.Pipe()
	code := make(chan int, 1)
	var problems strings.Builder
	go func() {
		code <- Main(t.Context(), []string{"mcp", "--addr", node.URL, "--token", "tgt_x"}, fromAssistant, toAssistant, &problems)
		toAssistant.Close()
	}()
	session, err := mcp.NewClient(&mcp.Implementation{Name: "assistant", Version: "1"}, nil).Connect(t.Context(), &mcp.IOTransport{Reader: fromCommand, Writer: toCommand}, nil)
	require.NoError(t, err)
	result, err := session.CallTool(t.Context(), &mcp.CallToolParams{Name: "echo", Arguments: map[string]any{"a": 1}})
	require.NoError(t, err)
	got := result.Content[0].(*mcp.TextContent).Text
	assert.Equal(t, `Bearer tgt_x {"a":1}`, got, "token and arguments that reached the node")
	assert.True(t, result.IsError, "the result must stay marked as an error")

	assert.NoError(t, session.Close())
	if got := <-code; got != 0 {
		t.Errorf("got exit code %d, want 0: %s", got, &problems)
	}
}
