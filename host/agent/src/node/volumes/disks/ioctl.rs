//! The requests to the kernel for which rustix has no function. Numbers and layouts: `linux/loop.h` and `linux/fs.h`.
#![allow(
    unsafe_code,
    reason = "the compiler cannot check the argument of an ioctl"
)]

use std::ffi::c_void;
use std::fs::File;
use std::os::fd::AsRawFd as _;

use rustix::io::Result;
use rustix::ioctl::{
    IntegerSetter, Ioctl, IoctlOutput, NoArg, Opcode, Setter, Updater, ioctl, opcode,
};

use super::header::BLOCK;

const LOOP_SET_FD: Opcode = 0x4c00;
const LOOP_SET_STATUS64: Opcode = 0x4c04;
const LOOP_SET_DIRECT_IO: Opcode = 0x4c08;
const LOOP_SET_BLOCK_SIZE: Opcode = 0x4c09;
const LOOP_CTL_GET_FREE: Opcode = 0x4c82;
const FIFREEZE: Opcode = opcode::read_write::<i32>(b'X', 119);
const FITHAW: Opcode = opcode::read_write::<i32>(b'X', 120);
const FITRIM: Opcode = opcode::read_write::<[u64; 3]>(b'X', 121);

struct GetFree;

// SAFETY: the request has no argument, and returns a number.
unsafe impl Ioctl for GetFree {
    type Output = IoctlOutput;
    const IS_MUTATING: bool = false;

    fn opcode(&self) -> Opcode {
        LOOP_CTL_GET_FREE
    }

    fn as_ptr(&mut self) -> *mut c_void {
        std::ptr::null_mut()
    }

    unsafe fn output_from_ptr(number: IoctlOutput, _: *mut c_void) -> Result<IoctlOutput> {
        Ok(number)
    }
}

/// The number of a loop device without a file.
pub fn free_device() -> std::io::Result<i32> {
    let control = File::open("/dev/loop-control")?;
    // SAFETY: this is the device that has the request.
    Ok(unsafe { ioctl(control, GetFree) }?)
}

/// Gives a free loop device this open file. The device is read-only if the file is.
pub fn bind(device: &File, file: &File) -> Result<()> {
    let file = file.as_raw_fd() as usize;
    // SAFETY: the request takes the number of an open file.
    unsafe { ioctl(device, IntegerSetter::<LOOP_SET_FD>::new_usize(file)) }
}

/// Sets the size of sectors and direct I/O. The kernel frees the device when its last user closes it.
pub fn configure(device: &File) -> Result<()> {
    // `struct loop_info64`, with `LO_FLAGS_AUTOCLEAR` in `lo_flags`.
    let mut status = [0_u32; 58];
    status[13] = 4;
    // SAFETY: the first request reads these 232 bytes. The others take a number.
    unsafe {
        ioctl(device, Setter::<LOOP_SET_STATUS64, _>::new(status))?;
        ioctl(
            device,
            IntegerSetter::<LOOP_SET_BLOCK_SIZE>::new_usize(BLOCK as usize),
        )?;
        ioctl(device, IntegerSetter::<LOOP_SET_DIRECT_IO>::new_usize(1))
    }
}

/// Discards the free blocks in this range of bytes of a mounted file system.
pub fn trim(root: &File, start: u64, length: u64) -> Result<()> {
    let mut range = [start, length, 0];
    // SAFETY: the request reads and writes `struct fstrim_range`, which is these three numbers.
    unsafe { ioctl(root, Updater::<FITRIM, _>::new(&mut range)) }
}

/// Writes all changes of a mounted file system to its device, and lets further writers wait.
pub fn freeze(root: &File) -> Result<()> {
    // SAFETY: the request ignores its argument.
    unsafe { ioctl(root, NoArg::<FIFREEZE>::new()) }
}

pub fn thaw(root: &File) -> Result<()> {
    // SAFETY: the request ignores its argument.
    unsafe { ioctl(root, NoArg::<FITHAW>::new()) }
}
