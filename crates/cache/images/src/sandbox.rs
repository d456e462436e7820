//! Confines a worker before it reads a stranger's file.

use std::collections::BTreeMap;
use std::{env, fs, io};

use model::limits::images::WORKER_CPU_SECONDS;
use rustix::process::{
    DumpableBehavior, Resource, Rlimit, getrlimit, set_dumpable_behavior, setpriority_process,
    setrlimit,
};
use seccompiler::SeccompCmpArgLen::Dword;
use seccompiler::SeccompCmpOp::{Eq, MaskedEq};
use seccompiler::{BpfProgram, SeccompAction, SeccompCondition, SeccompFilter, SeccompRule};

/// The system calls with any arguments: for memory, for aborting, and for the standard library.
const ALLOWED: [libc::c_long; 19] = [
    libc::SYS_brk,
    libc::SYS_madvise,
    libc::SYS_mremap,
    libc::SYS_munmap,
    libc::SYS_exit,
    libc::SYS_exit_group,
    libc::SYS_getpid,
    libc::SYS_gettid,
    libc::SYS_rt_sigaction,
    libc::SYS_rt_sigprocmask,
    libc::SYS_rt_sigreturn,
    libc::SYS_sigaltstack,
    libc::SYS_clock_gettime,
    libc::SYS_futex,
    libc::SYS_getrandom,
    libc::SYS_restart_syscall,
    libc::SYS_sched_yield,
    // glibc aborts if a thread that is just starting, such as the allocator's, is refused these.
    libc::SYS_rseq,
    libc::SYS_set_robust_list,
];

/// Sets hard limits, which the process cannot raise again.
pub(crate) fn set_limits(memory_bytes: u64) -> io::Result<()> {
    setpriority_process(None, 19)?;
    _ = rustix::thread::set_name(c"shoal-image");
    // If the machine runs out of memory, the kernel ends this process and not the node.
    _ = fs::write("/proc/self/oom_score_adj", "1000");
    // The limit on core dumps does not hold if a program such as apport takes them.
    set_dumpable_behavior(DumpableBehavior::NotDumpable)?;
    _ = rustix::thread::set_no_new_privs(true);
    for (resource, soft, hard) in [
        // The soft limit sends SIGXCPU, which tells the node why the worker has ended.
        (Resource::Cpu, WORKER_CPU_SECONDS, WORKER_CPU_SECONDS + 1),
        (Resource::Data, memory_bytes, memory_bytes),
        (Resource::Core, 0, 0),
        (Resource::Nofile, 0, 0),
        (Resource::Nproc, 0, 0),
    ] {
        let before = getrlimit(resource).maximum.unwrap_or(u64::MAX);
        setrlimit(
            resource,
            Rlimit { current: Some(soft.min(before)), maximum: Some(hard.min(before)) },
        )?;
    }
    Ok(())
}

/// Ends a worker in which a library has reported a failed allocation. Any other one aborts too, and
/// the node tries again with more memory.
pub(crate) fn out_of_memory() -> ! {
    std::process::abort()
}

/// Leaves the process its standard input and output, and its own memory. Other calls get `EPERM`.
pub(crate) fn filter_system_calls() -> Result<(), seccompiler::Error> {
    let anonymous = libc::MAP_ANONYMOUS as u64;
    let own = u64::from(std::process::id());
    let mut rules = BTreeMap::from_iter(ALLOWED.map(|call| (call, Vec::new())));
    for (call, argument, test, value) in [
        (libc::SYS_read, 0, Eq, 0),
        (libc::SYS_write, 0, Eq, 1),
        (libc::SYS_mmap, 3, MaskedEq(anonymous), anonymous),
        // How glibc and musl abort.
        (libc::SYS_tgkill, 0, Eq, own),
        (libc::SYS_tkill, 0, Eq, own),
    ] {
        let condition = SeccompCondition::new(argument, Dword, test, value)?;
        rules.insert(call, vec![SeccompRule::new(vec![condition])?]);
    }
    let refuse = SeccompAction::Errno(libc::EPERM as u32);
    let filter =
        SeccompFilter::new(rules, refuse, SeccompAction::Allow, env::consts::ARCH.try_into()?)?;
    seccompiler::apply_filter_all_threads(&BpfProgram::try_from(filter)?)
}

#[cfg(test)]
mod tests {
    use std::io::ErrorKind::PermissionDenied;
    use std::process::Command;

    use super::*;

    const IS_CHILD: &str = "SHOAL_TEST_CONFINED";

    #[test]
    fn confined_process_has_no_files_network_processes_or_higher_limits() {
        if env::var_os(IS_CHILD).is_none() {
            let name = "confined_process_has_no_files";
            let child =
                Command::new(env::current_exe().unwrap()).arg(name).env(IS_CHILD, "1").output();
            return assert_eq!(child.unwrap().status.code(), Some(42));
        }
        filter_system_calls().unwrap();
        let unlimited = Rlimit { current: None, maximum: None };
        let attempts = [
            fs::read("/proc/self/status").map(drop),
            std::net::UdpSocket::bind("127.0.0.1:0").map(drop),
            setrlimit(Resource::Data, unlimited).map_err(io::Error::from),
            rustix::process::test_kill_process(rustix::process::getpid()).map_err(io::Error::from),
        ];
        let are_refused =
            attempts.iter().all(|it| it.as_ref().is_err_and(|it| it.kind() == PermissionDenied));
        let has_no_child = Command::new("/proc/self/exe").arg("--list").status().is_err();
        std::process::exit(if are_refused && has_no_child { 42 } else { 1 });
    }
}
