//! Standard error, which log lines and progress bars share.

use std::io::Write;

use aeterna_node_system::bars::above_bars;
use tracing_subscriber::fmt::MakeWriter;

/// Writes log lines above the progress bars.
#[derive(Clone, Copy, Debug)]
pub struct LogWriter;

impl MakeWriter<'_> for LogWriter {
    type Writer = Line;

    fn make_writer(&self) -> Line {
        Line(Vec::with_capacity(256))
    }
}

/// A log line, written as a whole on drop.
pub struct Line(Vec<u8>);

impl Write for Line {
    fn write(&mut self, bytes: &[u8]) -> std::io::Result<usize> {
        self.0.extend_from_slice(bytes);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> std::io::Result<()> {
        Ok(())
    }
}

impl Drop for Line {
    fn drop(&mut self) {
        above_bars(|| {
            // There is no other place to report that standard error is closed.
            let _ = std::io::stderr().lock().write_all(&self.0);
        });
    }
}
