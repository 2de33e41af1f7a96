package cli

import (
	"context"
	"io"
	"net/http"

	"github.com/modelcontextprotocol/go-sdk/mcp"

	"github.com/tallygate/tallygate/node/version"
)

// mcpCommand offers the tools of a node's /v1/mcp on standard input and output.
type mcpCommand struct{ remote }

func (c *mcpCommand) Run(ctx context.Context, env *environment) error {
	client, base, err := c.client(ctx)
	if err != nil {
		return err
	}
	if c.Addr != "" {
		client.Transport = bearer{&c.remote}
	}
	program := &mcp.Implementation{Name: "tallygate", Version: version.Version}
	node, err := mcp.NewClient(program, nil).Connect(ctx, &mcp.StreamableClientTransport{
		Endpoint: base + "/v1/mcp", HTTPClient: client, DisableStandaloneSSE: true,
	}, nil)
	if err != nil {
		return c.explain(err)
	}
	defer node.Close() //nolint:errcheck // the node keeps no session
	server := mcp.NewServer(program, &mcp.ServerOptions{Instructions: node.InitializeResult().Instructions, Capabilities: &mcp.ServerCapabilities{}})
	for tool, err := range node.Tools(ctx, nil) {
		if err != nil {
			return err
		}
		server.AddTool(tool, func(ctx context.Context, call *mcp.CallToolRequest) (*mcp.CallToolResult, error) {
			return node.CallTool(ctx, &mcp.CallToolParams{Name: call.Params.Name, Arguments: call.Params.Arguments})
		})
	}
	in := io.NopCloser(env.stdin)
	return server.Run(ctx, &mcp.IOTransport{Reader: in, Writer: struct {
		io.Writer
		io.Closer
	}{env.stdout, in}})
}

// bearer adds an API token to requests.
type bearer struct{ node *remote }

func (b bearer) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	r.Header.Set("Authorization", "Bearer "+b.node.Token)
	answer, err := http.DefaultTransport.RoundTrip(r)
	if err != nil {
		return nil, err
	}

	err = b.node.wrongPath(r.Context(), answer)
	if err == nil && answer.StatusCode == http.StatusUnauthorized {
		err = b.node.tokenRejected()
	}
	if err != nil {
		answer.Body.Close()
		return nil, err
	}
	return answer, nil
}
