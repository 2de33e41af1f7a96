// Package traces sends traces of requests to an OpenTelemetry collector. It is off unless the standard environment
// variables specify a collector:
// https://opentelemetry.io/docs/specs/otel/configuration/sdk-environment-variables/.
//
// Spans contain no client addresses, queries or headers, because these can identify people or contain secrets. The
// usual middleware records all three, so this package creates the spans itself.
package traces

import (
	"context"
	"log/slog"
	"net/http"
	"os"

	"github.com/felixge/httpsnoop"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/exporters/otlp/otlptrace/otlptracehttp"
	"go.opentelemetry.io/otel/sdk/resource"
	sdk "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/trace"

	"github.com/tallygate/tallygate/routing/clientaddress"
)

// Tracer creates spans. A nil Tracer creates none.
type Tracer struct {
	provider *sdk.TracerProvider
	tracer   trace.Tracer
}

// Node identifies the node in its spans.
type Node struct{ Name, Region, Version string }

// New returns a Tracer, or nil if neither OTEL_EXPORTER_OTLP_ENDPOINT nor OTEL_EXPORTER_OTLP_TRACES_ENDPOINT is set. An
// unreachable collector doesn't delay requests or make them fail.
func New(ctx context.Context, node Node, logger *slog.Logger) (*Tracer, error) {
	if os.Getenv("OTEL_EXPORTER_OTLP_ENDPOINT") == "" && os.Getenv("OTEL_EXPORTER_OTLP_TRACES_ENDPOINT") == "" {
		return nil, nil
	}
	exporter, err := otlptracehttp.New(ctx)
	if err != nil {
		return nil, err
	}
	// OTEL_RESOURCE_ATTRIBUTES and OTEL_SERVICE_NAME take precedence.
	about, err := resource.New(ctx, resource.WithAttributes(
		attribute.String("service.name", "tallygate"),
		attribute.String("service.version", node.Version),
		attribute.String("service.instance.id", node.Name),
		attribute.String("cloud.region", node.Region),
	), resource.WithFromEnv())
	if err != nil {
		return nil, err
	}
	provider := sdk.NewTracerProvider(sdk.WithBatcher(logged{exporter, logger}), sdk.WithResource(about))
	return &Tracer{provider, provider.Tracer("tallygate")}, nil
}

// logged is an exporter that logs its errors. The SDK would print them in another format than the node's log.
type logged struct {
	sdk.SpanExporter
	logger *slog.Logger
}

// ExportSpans implements [sdk.SpanExporter].
func (e logged) ExportSpans(ctx context.Context, spans []sdk.ReadOnlySpan) error {
	if err := e.SpanExporter.ExportSpans(ctx, spans); err != nil {
		e.logger.Warn("cannot send traces", "err", err)
	}
	return nil
}

// Close sends the remaining traces.
func (t *Tracer) Close(ctx context.Context) error {
	if t == nil {
		return nil
	}
	return t.provider.Shutdown(ctx)
}

// untraced marks the context of a request without spans, which also applies to requests sent for it.
type untraced struct{}

// Handler creates a span for each request to a listener, except for clients that ask not to be
// tracked. Clients can't influence tracing otherwise: their traceparent header is ignored.
func (t *Tracer) Handler(listener string, next http.Handler) http.Handler {
	if t == nil {
		return next
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if clientaddress.OptedOut(r.Header) {
			next.ServeHTTP(w, r.WithContext(context.WithValue(r.Context(), untraced{}, true)))
			return
		}
		ctx, span := t.tracer.Start(r.Context(), r.Method+" "+listener, trace.WithSpanKind(trace.SpanKindServer))
		defer span.End()
		if !span.IsRecording() {
			next.ServeHTTP(w, r)
			return
		}
		span.SetAttributes(attribute.String("http.request.method", r.Method), attribute.String("server.address", r.Host))
		status := http.StatusOK
		w = httpsnoop.Wrap(w, httpsnoop.Hooks{WriteHeader: func(write httpsnoop.WriteHeaderFunc) httpsnoop.WriteHeaderFunc {
			return func(code int) {
				if code >= 200 { // 1xx responses are not final
					status = code
				}
				write(code)
			}
		}})
		r = r.WithContext(ctx)
		next.ServeHTTP(w, r)
		if r.Pattern != "" { // not the path, which may contain a link's secret
			span.SetAttributes(attribute.String("http.route", r.Pattern))
		}
		finish(span, status)
	})
}

// Transport returns a transport that creates a span for each request.
func (t *Tracer) Transport(next http.RoundTripper) http.RoundTripper {
	if t == nil {
		return next
	}
	return transport{t.tracer, next}
}

type transport struct {
	tracer trace.Tracer
	next   http.RoundTripper
}

// RoundTrip implements [http.RoundTripper]. The span ends when the response's header arrives.
func (t transport) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.Context().Value(untraced{}) != nil {
		return t.next.RoundTrip(r) // the environment's sampler might start a separate trace for it
	}
	ctx, span := t.tracer.Start(r.Context(), r.Method+" origin", trace.WithSpanKind(trace.SpanKindClient), trace.WithAttributes(
		attribute.String("http.request.method", r.Method),
		attribute.String("server.address", r.URL.Hostname()),
		attribute.String("url.path", r.URL.Path),
	))
	defer span.End()
	resp, err := t.next.RoundTrip(r.WithContext(ctx))
	if err != nil {
		span.SetStatus(codes.Error, err.Error())
		return nil, err
	}
	finish(span, resp.StatusCode)
	resp.Request = r
	return resp, nil
}

func finish(span trace.Span, status int) {
	span.SetAttributes(attribute.Int("http.response.status_code", status))
	if status >= 500 {
		span.SetStatus(codes.Error, http.StatusText(status))
	}
}
