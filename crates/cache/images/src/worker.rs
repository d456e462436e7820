//! The child process: `shoal --image-worker TRANSFORM < original > result`.

use std::io::{self, Read, Write};
use std::process::ExitCode;
use std::{env, panic};

use model::image::{ImageFailure, Transform};
use model::limits::images::WORKER_MEMORY_BYTES;

use crate::{convert, decode, sandbox};

const FLAG: &str = "--image-worker";
/// The exit code if the kernel refuses the filter.
pub(crate) const NO_SECCOMP: u8 = 9;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Task {
    /// It only confines itself.
    Check,
    /// It prints the [`Estimate`](crate::estimate::Estimate).
    Inspect,
    Convert,
}

/// The command line, on which all but the transform may be left out.
#[derive(Clone, Copy)]
pub(crate) struct Arguments {
    pub(crate) transform: Transform,
    pub(crate) task: Task,
    pub(crate) memory_bytes: u64,
    pub(crate) file_bytes: usize,
    pub(crate) has_seccomp: bool,
}

impl Task {
    fn as_str(self) -> &'static str {
        match self {
            Task::Check => "check",
            Task::Inspect => "inspect",
            Task::Convert => "convert",
        }
    }
}

impl Arguments {
    pub(crate) fn words(self) -> [String; 6] {
        let Arguments { transform, task, memory_bytes, file_bytes, has_seccomp } = self;
        let words: [&dyn ToString; 6] =
            [&FLAG, &transform, &task.as_str(), &memory_bytes, &file_bytes, &has_seccomp];
        words.map(ToString::to_string)
    }

    fn of_process() -> Option<Arguments> {
        let mut words = env::args_os().skip(1).map_while(|word| word.into_string().ok());
        words.next().filter(|it| it == FLAG)?;
        let transform = Transform::parse(&words.next()?)?;
        let tasks = [Task::Check, Task::Inspect, Task::Convert];
        let task = |word: String| tasks.into_iter().find(|it| it.as_str() == word);
        Some(Arguments {
            transform,
            task: words.next().map_or(Some(Task::Convert), task)?,
            memory_bytes: words.next().map_or(Ok(WORKER_MEMORY_BYTES), |it| it.parse()).ok()?,
            file_bytes: words.next().map_or(Ok(0), |it| it.parse()).ok()?,
            has_seccomp: words.next().map_or(Ok(true), |it| it.parse()).ok()?,
        })
    }
}

/// Works on one image, if this process was started for that.
pub fn run_if_worker() -> Option<ExitCode> {
    Some(run(Arguments::of_process()?).unwrap_or(ExitCode::FAILURE))
}

/// The exit code with which a worker reports `failure`.
pub(crate) fn exit_code(failure: ImageFailure) -> u8 {
    10 + failure as u8
}

fn run(arguments: Arguments) -> io::Result<ExitCode> {
    let Arguments { transform, task, memory_bytes, file_bytes, has_seccomp } = arguments;
    sandbox::set_limits(memory_bytes)?;
    if has_seccomp && sandbox::filter_system_calls().is_err() {
        return Ok(NO_SECCOMP.into());
    }
    let mut file = Vec::with_capacity(file_bytes + decode::JPEG_END.len());
    io::stdin().read_to_end(&mut file)?;
    let work = || match task {
        Task::Check => Ok(Vec::new()),
        Task::Inspect => convert::inspect(&file, transform).map(|it| it.to_string().into()),
        Task::Convert => convert::convert(file, transform, memory_bytes),
    };
    match panic::catch_unwind(work).unwrap_or(Err(ImageFailure::Damaged)) {
        Ok(result) => io::stdout().write_all(&result)?,
        Err(failure) => return Ok(exit_code(failure).into()),
    }
    io::stdout().flush().map(|()| ExitCode::SUCCESS)
}
