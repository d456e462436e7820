//! The functions that would make the program need a glibc newer than 2.34, which RHEL 9 has.

/// QuickJS calls it.
#[expect(unsafe_code, reason = "it replaces the C function of this name and signature")]
#[unsafe(no_mangle)]
extern "C" fn hypot(x: f64, y: f64) -> f64 {
    libm::hypot(x, y)
}

/// Has the linker keep it.
#[used]
static KEPT: extern "C" fn(f64, f64) -> f64 = hypot;
