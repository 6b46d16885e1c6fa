//! Lets several threads share the standard output without mixing the lines of their files.

use std::io::{self, BufWriter, Stdout, Write};
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use termcolor::{Buffer, BufferWriter, ColorChoice};

/// Half of a pipe's capacity, so that the reader has data while the next batch is collected.
const BATCH_BYTES: usize = 32 << 10;
/// Output is collected only if the last write is more recent than this.
const MAX_DELAY: Duration = Duration::from_millis(10);

/// A write to a pipe wakes its reader, which costs more than the search of a small file. So while many files match,
/// their output is written in batches.
pub(crate) struct SharedOutput {
    buffers: BufferWriter,
    /// The line between the output of two files.
    separator: Option<Vec<u8>>,
    collects: bool,
    state: Mutex<State>,
}

struct State {
    out: BufWriter<Stdout>,
    /// `None` until something is printed.
    flushed: Option<Instant>,
}

impl SharedOutput {
    pub(crate) fn new(color: ColorChoice, separator: Option<Vec<u8>>, collects: bool) -> Self {
        let state =
            State { out: BufWriter::with_capacity(BATCH_BYTES, io::stdout()), flushed: None };
        Self { buffers: BufferWriter::stdout(color), separator, collects, state: Mutex::new(state) }
    }

    pub(crate) fn buffer(&self) -> Buffer {
        self.buffers.buffer()
    }

    /// Call this for files without output too, so that earlier output does not wait for the next match.
    pub(crate) fn print(&self, buffer: &Buffer) -> io::Result<()> {
        let bytes = buffer.as_slice();
        let state = match bytes {
            [] => self.state.try_lock().filter(|state| !state.out.buffer().is_empty()),
            _ => Some(self.state.lock()),
        };
        let Some(mut state) = state else { return Ok(()) };
        let is_later = !bytes.is_empty() && state.flushed.is_some();
        if is_later && let Some(separator) = &self.separator {
            state.out.write_all(separator)?;
            state.out.write_all(b"\n")?;
        }
        state.out.write_all(bytes)?;
        if self.collects && state.flushed.is_some_and(|last| last.elapsed() < MAX_DELAY) {
            return Ok(());
        }
        state.flushed = Some(Instant::now());
        state.out.flush()
    }

    pub(crate) fn flush(&self) -> io::Result<()> {
        self.state.lock().out.flush()
    }
}
