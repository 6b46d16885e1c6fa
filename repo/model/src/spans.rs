//! Spans of background work, each of which begins a trace.

use std::fmt::Display;

use opentelemetry::trace::{Status, TraceContextExt};
use tracing::Span;
use tracing_opentelemetry::OpenTelemetrySpanExt;

/// Sets the span's name in the trace, and its `trace_id` field for log lines. The field stays empty if tracing is off.
pub fn begin_trace(span: Span, name: &'static str) -> Span {
    let context = span.context();
    let traced = context.span();
    if traced.span_context().is_valid() {
        traced.update_name(name);
        span.record("trace_id", traced.span_context().trace_id().to_string());
    }
    span
}

pub fn failed(span: &Span, reason: &impl Display) {
    span.set_status(Status::error(reason.to_string()));
}
