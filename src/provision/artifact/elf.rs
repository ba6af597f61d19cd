use object::read::ReadRef;
use object::read::elf::{ElfFile64, ProgramHeader};
use thiserror::Error;

/// Why a binary does not run on all hosts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
pub(crate) enum UnsuitableBinary {
    #[error("it is not a Linux executable for x86_64 or aarch64")]
    Unsupported,
    #[error("it is dynamically linked, so hosts may lack its libraries")]
    Dynamic,
}

/// Returns the architecture of a static ELF executable, meaning one without `PT_INTERP`. `file` is its content, or a
/// `ReadCache` that reads only the headers.
pub(crate) fn static_arch<'a>(file: impl ReadRef<'a>) -> Result<&'static str, UnsuitableBinary> {
    let elf = ElfFile64::<object::Endianness, _>::parse(file);
    let elf = elf.map_err(|_| UnsuitableBinary::Unsupported)?;
    let endian = elf.endian();
    let arch = match elf.elf_header().e_machine.get(endian) {
        object::elf::EM_X86_64 => "x86_64",
        object::elf::EM_AARCH64 => "aarch64",
        _ => return Err(UnsuitableBinary::Unsupported),
    };
    let mut headers = elf.elf_program_headers().iter();
    match headers.any(|header| header.p_type(endian) == object::elf::PT_INTERP) {
        true => Err(UnsuitableBinary::Dynamic),
        false => Ok(arch),
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;

    /// Values of `e_machine` in the ELF header.
    pub const X86_64: u8 = 62;
    pub const AARCH64: u8 = 183;
    pub const RISCV: u8 = 243;

    /// The ELF header of a static executable for `machine`.
    pub fn header(machine: u8) -> Vec<u8> {
        let mut header = vec![0; 64];
        header[..8].copy_from_slice(b"\x7fELF\x02\x01\x01\0");
        // e_type (executable), e_machine, e_version, and the sizes of the ELF and program headers.
        (header[16], header[18], header[20], header[52], header[54]) = (2, machine, 1, 64, 56);
        header
    }

    #[test]
    fn static_arch_rejects_dynamic_and_unsupported_files() {
        assert_eq!(static_arch(&*header(X86_64)), Ok("x86_64"));
        assert_eq!(static_arch(&*header(AARCH64)), Ok("aarch64"));
        assert_eq!(static_arch(&*header(RISCV)), Err(UnsuitableBinary::Unsupported));
        assert_eq!(static_arch(&b"#!/bin/sh\n"[..]), Err(UnsuitableBinary::Unsupported));
        let shell = std::fs::read("/bin/sh").unwrap();
        assert_eq!(static_arch(&*shell), Err(UnsuitableBinary::Dynamic));
    }
}
