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
		if err != nil || r.URL.Path != "/v1/traces" {
			t.Errorf("%s: %v", r.URL, err)
		}
		bodies <- body
	}))
	t.Cleanup(server.Close)
	t.Setenv("OTEL_EXPORTER_OTLP_ENDPOINT", server.URL)
	return bodies
}

// ask sends a request to an origin, as a handler would.
func ask(ctx context.Context, t *testing.T, client http.RoundTripper, url string) {
	out, err := http.NewRequestWithContext(ctx, "GET", url, nil)
	if err != nil {
		t.Error(err)
		return
	}
	resp, err := client.RoundTrip(out)
	if err != nil {
		t.Error(err)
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
	if served == nil || asked == nil || string(asked.ParentSpanId) != string(served.SpanId) {
		t.Fatalf("spans %v", byName)
	}
	for span, want := range map[*spans.Span]string{served: "502", asked: "418"} {
		if text := span.String(); !strings.Contains(text, "int_value:"+want) {
			t.Errorf("got span %s, want the status %s", text, want)
		}
	}
	if !strings.Contains(served.String(), "GET /dl/{version}") || served.Status.Code != spans.Status_STATUS_CODE_ERROR {
		t.Errorf("got span %s of the request, want its route and an error", served)
	}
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
	if spans := got.ResourceSpans[0].ScopeSpans[0].Spans; len(spans) != 2 || !strings.Contains(got.String(), "/tracked") {
		t.Errorf("got %d spans, want the two of /tracked: %v", len(spans), spans)
	}
}

func TestTracingIsOffWithoutACollector(t *testing.T) {
	t.Setenv("OTEL_EXPORTER_OTLP_ENDPOINT", "")
	t.Setenv("OTEL_EXPORTER_OTLP_TRACES_ENDPOINT", "")
	tracer, err := New(t.Context(), Node{}, slog.New(slog.DiscardHandler))
	if tracer != nil || err != nil {
		t.Fatal(tracer, err)
	}
	mux := http.NewServeMux()
	if tracer.Handler("gateway", mux) != http.Handler(mux) || tracer.Transport(http.DefaultTransport) != http.DefaultTransport {
		t.Error("the handler or the transport was wrapped")
	}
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
