//! The child process: `shoal --image-worker TRANSFORM < original > result`.

use std::io::{self, Read, Write};
use std::process::ExitCode;
use std::{env, fs, panic};

use model::image::{Format, ImageFailure, Transform};
use model::limits::images::{FILE_BYTES_MAX, WORKER_CPU_SECONDS, WORKER_MEMORY_BYTES};
use rustix::process::{Resource, Rlimit, getrlimit, setpriority_process, setrlimit};

use crate::decode::{Decoded, decode};
use crate::{colour, encode};

pub(crate) const FLAG: &str = "--image-worker";

/// Transforms one image, if this process was started for that.
pub fn run_if_worker() -> Option<ExitCode> {
    let mut arguments = env::args_os().skip(1);
    arguments.next().filter(|it| it == FLAG)?;
    let transform = Transform::parse(arguments.next()?.to_str()?)?;
    Some(run(transform).unwrap_or(ExitCode::FAILURE))
}

/// The exit code with which a worker reports `failure`.
pub(crate) fn exit_code(failure: ImageFailure) -> u8 {
    10 + failure as u8
}

fn run(transform: Transform) -> io::Result<ExitCode> {
    limit_itself()?;
    let mut original = Vec::new();
    io::stdin().read_to_end(&mut original)?;
    match panic::catch_unwind(|| convert(&original, transform))
        .unwrap_or(Err(ImageFailure::Damaged))
    {
        Ok(result) => io::stdout().write_all(&result)?,
        Err(failure) => return Ok(exit_code(failure).into()),
    }
    io::stdout().flush().map(|()| ExitCode::SUCCESS)
}

fn limit_itself() -> io::Result<()> {
    setpriority_process(None, 19)?;
    _ = rustix::thread::set_name(c"shoal-image");
    // If the machine runs out of memory, the kernel ends this process and not the node.
    _ = fs::write("/proc/self/oom_score_adj", "1000");
    let limits = [
        (Resource::Cpu, WORKER_CPU_SECONDS),
        (Resource::Data, WORKER_MEMORY_BYTES),
        (Resource::Core, 0),
    ];
    for (resource, limit) in limits {
        let Rlimit { current, maximum } = getrlimit(resource);
        setrlimit(
            resource,
            Rlimit { current: Some(current.map_or(limit, |it| it.min(limit))), maximum },
        )?;
    }
    Ok(())
}

fn convert(original: &[u8], transform: Transform) -> Result<Vec<u8>, ImageFailure> {
    let format = Format::of(original).ok_or(ImageFailure::Unchanged)?;
    let Decoded { pixels, geometry, profile } = decode(original, format, transform)?;
    let pixels = geometry.apply(pixels).ok_or(ImageFailure::Damaged)?;
    match encode::encode(colour::to_srgb(pixels, profile.as_ref()), format, transform) {
        Some(result) if transform.is_optional() && result.len() >= original.len() => {
            Err(ImageFailure::Unchanged)
        }
        Some(result) if result.len() as u64 <= FILE_BYTES_MAX => Ok(result),
        _ => Err(ImageFailure::TooLarge),
    }
}
