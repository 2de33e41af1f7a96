package traces

import (
	"context"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	collector "go.opentelemetry.io/proto/otlp/collector/trace/v1"
	spans "go.opentelemetry.io/proto/otlp/trace/v1"
	"google.golang.org/protobuf/proto"
)

// collect starts a collector and sets the environment variable for it. The channel receives the bodies of
// its requests.
func collect(t *testing.T) <-chan []byte {
	t.Helper()
	bodies := make(chan []byte, 10)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		assert.NoError(t, err, "read the request to the collector")
		assert.Equal(t, "/v1/traces", r.URL.Path, "path at the collector")

		bodies <- body
	}))
	t.Cleanup(server.Close)
	t.Setenv("OTEL_EXPORTER_OTLP_ENDPOINT", server.URL)
	return bodies
}

// ask sends a request to an origin, as a handler would.
func ask(ctx context.Context, t *testing.T, client http.RoundTripper, url string) {
	out, err := http.NewRequestWithContext(ctx, "GET", url, nil)
	if !assert.NoError(t, err) {
		return
	}
	resp, err := client.RoundTrip(out)
	if !assert.NoError(t, err, "request to the origin") {
		return
	}
	_ = resp.Body.Close()
}

func TestRequestsAndTheirOriginsAreOneTrace(t *testing.T) {
	bodies := collect(t)
	tracer, err := New(t.Context(), Node{Name: "eu1", Region: "eu", Version: "1.2"}, slog.New(slog.DiscardHandler))
	require.NoError(t, err)
	origin := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusTeapot) }))
	defer origin.Close()
	client := tracer.Transport(http.DefaultTransport)
	mux := http.NewServeMux()
	mux.HandleFunc("GET /dl/{version}", func(w http.ResponseWriter, r *http.Request) {
		ask(r.Context(), t, client, origin.URL+"/file?signature=hidden")
		w.WriteHeader(http.StatusBadGateway)
	})
	r := httptest.NewRequest("GET", "http://get.acme.test/dl/secret-in-path?token=hidden", nil)
	r.RemoteAddr = "203.0.113.77:4711"
	r.Header.Set("Authorization", "Bearer hidden")
	tracer.Handler("gateway", mux).ServeHTTP(httptest.NewRecorder(), r)
	require.NoError(t, tracer.Close(t.Context()))

	body := <-bodies
	for _, secret := range []string{"hidden", "secret-in-path", "203.0.113.77"} {
		if strings.Contains(string(body), secret) {
			t.Errorf("the spans contain %q", secret)
		}
	}
	var got collector.ExportTraceServiceRequest
	require.NoError(t, proto.Unmarshal(body, &got))
	for _, want := range []string{`"eu1"`, `"eu"`, `"1.2"`, `"get.acme.test"`, `"/file"`} {
		if !strings.Contains(got.String(), want) {
			t.Errorf("the spans lack %s", want)
		}
	}
	byName := map[string]*spans.Span{}
	for _, s := range got.ResourceSpans[0].ScopeSpans[0].Spans {
		byName[s.Name] = s
	}
	served, asked := byName["GET gateway"], byName["GET origin"]
	require.NotNil(t, served, "span of the gateway among %v", byName)
	require.NotNil(t, asked, "span of the origin among %v", byName)
	require.Equal(t, string(served.SpanId), string(asked.ParentSpanId), "parent of the origin's span")

	for span, want := range map[*spans.Span]string{served: "502", asked: "418"} {
		if text := span.String(); !strings.Contains(text, "int_value:"+want) {
			t.Errorf("got span %s, want the status %s", text, want)
		}
	}
	assert.Contains(t, served.String(), "GET /dl/{version}", "route in the gateway's span")
	assert.Equal(t, spans.Status_STATUS_CODE_ERROR, served.Status.Code, "status of the gateway's span")
}

func TestDoNotTrackRequestsAreNotTraced(t *testing.T) {
	bodies := collect(t)
	t.Setenv("OTEL_TRACES_SAMPLER", "always_on") // also if the parent isn't sampled
	tracer, err := New(t.Context(), Node{}, slog.New(slog.DiscardHandler))
	require.NoError(t, err)
	origin := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer origin.Close()
	client := tracer.Transport(http.DefaultTransport)
	gateway := tracer.Handler("gateway", http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		// Requests for several clients continue after the first one disconnects.
		ask(context.WithoutCancel(r.Context()), t, client, origin.URL+r.URL.Path)
	}))
	for path, header := range map[string]string{"/by-dnt": "Dnt", "/by-gpc": "Sec-Gpc", "/tracked": "X-Other"} {
		r := httptest.NewRequest("GET", path, nil)
		r.Header.Set(header, "1")
		gateway.ServeHTTP(httptest.NewRecorder(), r)
	}
	require.NoError(t, tracer.Close(t.Context()))
	var got collector.ExportTraceServiceRequest
	require.NoError(t, proto.Unmarshal(<-bodies, &got))
	assert.Len(t, got.ResourceSpans[0].ScopeSpans[0].Spans, 2, "only /tracked may have spans")
	assert.Contains(t, got.String(), "/tracked")
}

func TestTracingIsOffWithoutACollector(t *testing.T) {
	t.Setenv("OTEL_EXPORTER_OTLP_ENDPOINT", "")
	t.Setenv("OTEL_EXPORTER_OTLP_TRACES_ENDPOINT", "")
	tracer, err := New(t.Context(), Node{}, slog.New(slog.DiscardHandler))
	require.NoError(t, err)
	require.Nil(t, tracer, "tracer")

	mux := http.NewServeMux()
	assert.Same(t, mux, tracer.Handler("gateway", mux), "the handler must not be wrapped")
	assert.Same(t, http.DefaultTransport, tracer.Transport(http.DefaultTransport), "the transport must not be wrapped")

	assert.NoError(t, tracer.Close(t.Context()))
	collect(t)
	t.Setenv("OTEL_EXPORTER_OTLP_TRACES_ENDPOINT", os.Getenv("OTEL_EXPORTER_OTLP_ENDPOINT")+"/v1/traces")
	t.Setenv("OTEL_EXPORTER_OTLP_ENDPOINT", "")
	t.Setenv("OTEL_TRACES_SAMPLER", "always_off")
	if tracer, err = New(t.Context(), Node{}, slog.New(slog.DiscardHandler)); tracer == nil {
		t.Fatalf("no tracer for a collector of traces only: %v", err)
	}
	defer tracer.Close(t.Context())
	w := httptest.NewRecorder()
	if tracer.Handler("gateway", mux).ServeHTTP(w, httptest.NewRequest("GET", "/", nil)); w.Code != http.StatusNotFound {
		t.Errorf("a request that isn't sampled: got status %d, want the handler's", w.Code)
	}
}
