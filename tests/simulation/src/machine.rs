//! Simulates the machine of a node: its clock, its disks and its crashes.
//!
//! The node runs on a single-threaded tokio runtime with simulated time. A crash drops the runtime with all tasks.
//! After a pause, the clock jumps, as it does for a process that was stopped.

use std::fs;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

use aeterna_testkit::Random;
use anyhow::Context;
use parking_lot::Mutex;
use tokio::runtime::Runtime;

use crate::disk::{Disk, DiskLatency};
use crate::network::Link;

/// Rate of a correct clock, in thousandths.
pub(crate) const NORMAL_CLOCK_RATE: u64 = 1_000;
pub(crate) const NORMAL_DISK_LATENCY: Duration = Duration::from_millis(5);

pub(crate) struct Clock {
    runtime: Runtime,
    /// Time that the clock still has to advance, in microseconds.
    owed: u64,
    rate: u64,
}

impl Clock {
    pub(crate) fn new() -> anyhow::Result<Self> {
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_time()
            .start_paused(true)
            .build()
            .context("cannot make a runtime")?;
        Ok(Self { runtime, owed: 0, rate: NORMAL_CLOCK_RATE })
    }

    pub(crate) fn spawn(&self, task: impl Future<Output = ()> + Send + 'static) {
        self.runtime.spawn(task);
    }

    pub(crate) fn advance(&mut self, duration: Duration) {
        let millis = self.owe(duration);
        self.runtime.block_on(async { tokio::time::sleep(millis).await });
    }

    /// Advances the clock without running the tasks, as after a pause.
    pub(crate) fn jump(&mut self, duration: Duration) {
        let millis = self.owe(duration);
        self.runtime.block_on(async { tokio::time::advance(millis).await });
    }

    fn owe(&mut self, duration: Duration) -> Duration {
        self.owed += u64::try_from(duration.as_millis()).unwrap_or(u64::MAX) * self.rate;
        let millis = self.owed / 1_000;
        self.owed %= 1_000;
        Duration::from_millis(millis)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum MachineState {
    Running,
    Down { until: Duration },
    Paused { since: Duration, until: Duration },
}

pub(crate) struct Machine {
    /// Number of times that the node has been started.
    pub generation: u64,
    pub state: MachineState,
    pub link: Arc<Link>,
    pub disk: Disk,
    pub latency: Arc<DiskLatency>,
    /// Folder for the disk with the shards.
    pub folder: PathBuf,
    /// Whether the disk with the shards has no space.
    pub is_full: Arc<AtomicBool>,
    /// Rate of the clock, in thousandths.
    pub rate: u64,
    clock: Option<Clock>,
    rng: Random,
}

impl Machine {
    pub(crate) fn new(link: Arc<Link>, folder: PathBuf, mut rng: Random) -> Self {
        let latency = DiskLatency::new(rng.fork(), NORMAL_DISK_LATENCY);
        Self {
            generation: 0,
            state: MachineState::Down { until: Duration::ZERO },
            link,
            disk: Disk::default(),
            latency,
            folder,
            is_full: Arc::default(),
            rate: NORMAL_CLOCK_RATE,
            clock: None,
            rng,
        }
    }

    pub(crate) fn is_running(&self) -> bool {
        self.state == MachineState::Running
    }

    /// Starts a node.
    ///
    /// # Errors
    /// When the real machine cannot create a runtime or a folder.
    pub(crate) fn start(
        &mut self,
        software: impl Future<Output = ()> + Send + 'static,
    ) -> anyhow::Result<()> {
        fs::create_dir_all(&self.folder).context("cannot make a folder for a simulated disk")?;
        let mut clock = Clock::new()?;
        clock.rate = self.rate;
        clock.spawn(software);
        self.clock = Some(clock);
        self.state = MachineState::Running;
        Ok(())
    }

    pub(crate) fn crash(&mut self, until: Duration) {
        self.link.unplug();
        // The disk crashes first, so that tasks cannot write while they are dropped.
        self.disk = self.disk.crash(&mut self.rng);
        self.clock = None;
        self.state = MachineState::Down { until };
    }

    pub(crate) fn lose_disks(&mut self) -> anyhow::Result<()> {
        self.disk = Disk::default();
        crate::index::empty(&self.folder).context("cannot empty a simulated disk")
    }

    pub(crate) fn pause(&mut self, now: Duration, until: Duration) {
        self.state = MachineState::Paused { since: now, until };
    }

    pub(crate) fn tick(&mut self, now: Duration, tick: Duration) {
        let Some(clock) = &mut self.clock else { return };
        clock.rate = self.rate;
        match self.state {
            MachineState::Running => clock.advance(tick),
            MachineState::Paused { since, until } if now >= until => {
                clock.jump(now.saturating_sub(since));
                self.state = MachineState::Running;
            }
            MachineState::Paused { .. } | MachineState::Down { .. } => {}
        }
    }
}

pub(crate) fn shared<T>(value: T) -> Arc<Mutex<T>> {
    Arc::new(Mutex::new(value))
}

pub(crate) fn cloned<T: Clone>(shared: &Mutex<T>) -> T {
    shared.lock().clone()
}
