//! How long jemalloc holds freed pages.

use tikv_jemalloc_ctl::{Access, Error, Name, arenas};

/// Gives all freed pages back to the system. jemalloc skips an arena that its background thread is
/// purging just then; the next call gets that one.
pub fn give_back() -> Result<(), Error> {
    for arena in 0..arenas::narenas::read()? {
        // An arena that no thread has used has no settings.
        let Ok(usual) = replace_decay_ms(arena, 0) else { continue };
        replace_decay_ms(arena, usual)?;
    }
    Ok(())
}

/// Sets for how long `arena` holds freed pages, and returns the time before.
pub fn replace_decay_ms(arena: u32, milliseconds: isize) -> Result<isize, Error> {
    let key = format!("arena.{arena}.dirty_decay_ms\0");
    #[expect(unsafe_code, reason = "this key is an `ssize_t`, which any thread may read and write")]
    let setting = unsafe { Name::<isize>::new(key.as_bytes()) }?;
    let before = setting.read()?;
    setting.write(milliseconds).map(|()| before)
}
