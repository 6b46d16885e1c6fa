//! The memory and processor time of a running process, as the kernel counts them.

use std::fs;

use anyhow::{Context, Result};
use nix::unistd::{Pid, SysconfVar, sysconf};
use serde::{Deserialize, Serialize};

#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub struct ProcessState {
    /// Anonymous memory in bytes, such as heap and stacks, without the page cache.
    pub anonymous: u64,
    /// Resident memory in bytes, including mapped files.
    pub resident: u64,
    /// Peak of `resident`.
    pub peak: u64,
    /// Processor time so far in seconds, including children that have exited.
    pub cpu: f64,
}

pub fn process_state(pid: Pid) -> Result<ProcessState> {
    let status = fs::read_to_string(format!("/proc/{pid}/status"))
        .with_context(|| format!("process {pid} is gone"))?;
    let kibibytes = |name: &str| -> u64 {
        let line = status.lines().find_map(|line| line.strip_prefix(name));
        let number = line.and_then(|line| line.trim_start_matches(':').split_whitespace().next());
        number.and_then(|number| number.parse::<u64>().ok()).unwrap_or_default()
    };
    let stat = fs::read_to_string(format!("/proc/{pid}/stat"))?;
    Ok(ProcessState {
        anonymous: kibibytes("RssAnon") * 1024,
        resident: kibibytes("VmRSS") * 1024,
        peak: kibibytes("VmHWM") * 1024,
        cpu: cpu_seconds(&stat)?,
    })
}

fn cpu_seconds(stat: &str) -> Result<f64> {
    // The program's name is in parentheses and can contain spaces. After it, the 12th to 15th fields are the user and
    // system times of the process and its children.
    let (_, fields) = stat.rsplit_once(')').context("/proc/PID/stat has no name")?;
    let ticks: u64 = fields
        .split_whitespace()
        .skip(11)
        .take(4)
        .map(|field| field.parse::<u64>().unwrap_or_default())
        .sum();
    let per_second = sysconf(SysconfVar::CLK_TCK)?.context("cannot read the clock tick rate")?;
    Ok(ticks as f64 / per_second as f64)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn processor_time_is_read_past_a_name_with_spaces() {
        let stat = "7 (a (b) c) S 1 7 7 0 -1 4194560 1 2 3 4 100 200 300 400 20 0 1 0 5";
        let per_second = sysconf(SysconfVar::CLK_TCK).unwrap().unwrap();
        let expected = 1000.0 / per_second as f64;
        assert!((cpu_seconds(stat).unwrap() - expected).abs() < 1e-9);
    }

    #[test]
    fn this_process_has_memory() {
        let state = process_state(Pid::this()).unwrap();
        assert!(state.anonymous > 0 && state.resident >= state.anonymous);
        assert!(state.peak >= state.resident);
    }
}
