//! Faster `memcpy`, `memmove` and `memcmp` for the static binary.
//!
//! musl copies overlapping memory bytewise (`std; rep movsb`) if the target has the higher address,
//! which happens for every insertion into a page of a B-tree, and compares memory with a loop over
//! bytes. In a profile of writes to the key-value store, these functions took a sixth of the CPU
//! time.
//!
//! | best of 8 runs, x86-64 | musl | this module |
//! |---|---|---|
//! | move 4,000 bytes by 40 bytes upwards | 2.3 µs | 0.15 µs |
//! | move 64 bytes by 40 bytes upwards | 104 ns | 7 ns |
//! | compare 60 equal bytes | 53 ns | 9 ns |
//!
//! Written in assembly, because a compiler may replace a copy loop by a call of `memcpy`, which
//! would recurse.

use core::arch::global_asm;

global_asm!(
    ".pushsection .text.mesoform_memory, \"ax\", @progbits",
    ".globl mesoform_memmove",
    ".hidden mesoform_memmove",
    ".type mesoform_memmove, @function",
    ".p2align 4",
    "mesoform_memmove:",
    "    mov rax, rdi",
    "    cmp rdx, 16",
    "    jb 20f",
    "    cmp rdx, 32",
    "    ja 30f",
    // 16 to 32 bytes: copy the first and the last 16 bytes, which may overlap.
    "    movups xmm0, [rsi]",
    "    movups xmm1, [rsi + rdx - 16]",
    "    movups [rdi], xmm0",
    "    movups [rdi + rdx - 16], xmm1",
    "    ret",
    "20: cmp edx, 8",
    "    jb 21f",
    "    mov rcx, [rsi]",
    "    mov r8, [rsi + rdx - 8]",
    "    mov [rdi], rcx",
    "    mov [rdi + rdx - 8], r8",
    "    ret",
    "21: cmp edx, 4",
    "    jb 22f",
    "    mov ecx, [rsi]",
    "    mov r8d, [rsi + rdx - 4]",
    "    mov [rdi], ecx",
    "    mov [rdi + rdx - 4], r8d",
    "    ret",
    // Up to three bytes: the first, the middle and the last.
    "22: test edx, edx",
    "    jz 23f",
    "    mov r9, rdx",
    "    shr r9, 1",
    "    movzx ecx, byte ptr [rsi]",
    "    movzx r10d, byte ptr [rsi + r9]",
    "    movzx r8d, byte ptr [rsi + rdx - 1]",
    "    mov [rdi], cl",
    "    mov [rdi + r9], r10b",
    "    mov [rdi + rdx - 1], r8b",
    "23: ret",
    "30: cmp rdx, 64",
    "    ja 40f",
    "    movups xmm0, [rsi]",
    "    movups xmm1, [rsi + 16]",
    "    movups xmm2, [rsi + rdx - 32]",
    "    movups xmm3, [rsi + rdx - 16]",
    "    movups [rdi], xmm0",
    "    movups [rdi + 16], xmm1",
    "    movups [rdi + rdx - 32], xmm2",
    "    movups [rdi + rdx - 16], xmm3",
    "    ret",
    // More than 64 bytes: copy from the end if the target starts within the source.
    "40: mov rcx, rdi",
    "    sub rcx, rsi",
    "    cmp rcx, rdx",
    "    jb 60f",
    // Read the end first, since the loop may overwrite it.
    "    movups xmm4, [rsi + rdx - 64]",
    "    movups xmm5, [rsi + rdx - 48]",
    "    movups xmm6, [rsi + rdx - 32]",
    "    movups xmm7, [rsi + rdx - 16]",
    "    lea r8, [rdi + rdx - 64]",
    ".p2align 4",
    "50: movups xmm0, [rsi]",
    "    movups xmm1, [rsi + 16]",
    "    movups xmm2, [rsi + 32]",
    "    movups xmm3, [rsi + 48]",
    "    movups [rdi], xmm0",
    "    movups [rdi + 16], xmm1",
    "    movups [rdi + 32], xmm2",
    "    movups [rdi + 48], xmm3",
    "    add rsi, 64",
    "    add rdi, 64",
    "    cmp rdi, r8",
    "    jb 50b",
    "    movups [r8], xmm4",
    "    movups [r8 + 16], xmm5",
    "    movups [r8 + 32], xmm6",
    "    movups [r8 + 48], xmm7",
    "    ret",
    // Copy backwards. Read the start first, since the loop may overwrite it.
    "60: movups xmm4, [rsi]",
    "    movups xmm5, [rsi + 16]",
    "    movups xmm6, [rsi + 32]",
    "    movups xmm7, [rsi + 48]",
    "    lea r8, [rdi + 64]",
    "    lea r9, [rdi + rdx]",
    "    lea r10, [rsi + rdx]",
    ".p2align 4",
    "61: movups xmm0, [r10 - 16]",
    "    movups xmm1, [r10 - 32]",
    "    movups xmm2, [r10 - 48]",
    "    movups xmm3, [r10 - 64]",
    "    movups [r9 - 16], xmm0",
    "    movups [r9 - 32], xmm1",
    "    movups [r9 - 48], xmm2",
    "    movups [r9 - 64], xmm3",
    "    sub r10, 64",
    "    sub r9, 64",
    "    cmp r9, r8",
    "    ja 61b",
    "    movups [rdi], xmm4",
    "    movups [rdi + 16], xmm5",
    "    movups [rdi + 32], xmm6",
    "    movups [rdi + 48], xmm7",
    "    ret",
    ".size mesoform_memmove, . - mesoform_memmove",
    ".globl mesoform_memcmp",
    ".hidden mesoform_memcmp",
    ".type mesoform_memcmp, @function",
    ".p2align 4",
    "mesoform_memcmp:",
    "    cmp rdx, 8",
    "    jb 72f",
    "70: mov rax, [rdi]",
    "    mov rcx, [rsi]",
    "    cmp rax, rcx",
    "    jne 71f",
    "    add rdi, 8",
    "    add rsi, 8",
    "    sub rdx, 8",
    "    cmp rdx, 8",
    "    jae 70b",
    "    jmp 72f",
    // The first byte that differs determines the result, so compare the words as big-endian.
    "71: bswap rax",
    "    bswap rcx",
    "    cmp rax, rcx",
    "    sbb eax, eax",
    "    or eax, 1",
    "    ret",
    "72: test rdx, rdx",
    "    jz 74f",
    "73: movzx eax, byte ptr [rdi]",
    "    movzx ecx, byte ptr [rsi]",
    "    sub eax, ecx",
    "    jne 75f",
    "    inc rdi",
    "    inc rsi",
    "    dec rdx",
    "    jnz 73b",
    "74: xor eax, eax",
    "75: ret",
    ".size mesoform_memcmp, . - mesoform_memcmp",
    ".popsection",
);

#[cfg(target_env = "musl")]
global_asm!(
    ".globl memcpy",
    ".set memcpy, mesoform_memmove",
    ".globl memmove",
    ".set memmove, mesoform_memmove",
    ".globl memcmp",
    ".set memcmp, mesoform_memcmp",
);

#[cfg(test)]
mod tests {
    use std::ffi::c_int;

    unsafe extern "C" {
        fn mesoform_memmove(to: *mut u8, from: *const u8, bytes: usize) -> *mut u8;
        fn mesoform_memcmp(one: *const u8, other: *const u8, bytes: usize) -> c_int;
    }

    fn lengths() -> impl Iterator<Item = usize> {
        (0..=300).chain([511, 512, 513, 1_000, 4_095, 4_096, 4_097, 10_000])
    }

    fn pattern(bytes: usize) -> Vec<u8> {
        (0..bytes).map(|at| (at * 7 + at / 256) as u8).collect()
    }

    #[test]
    fn overlapping_memory_is_moved() {
        for bytes in lengths() {
            for distance in [0, 1, 2, 7, 8, 15, 16, 17, 31, 63, 64, 65, 100, 300, 5_000] {
                for (from, to) in [(3, 3 + distance), (3 + distance, 3)] {
                    let mut buffer = pattern(bytes + distance + 10);
                    let mut expected = buffer.clone();
                    expected.copy_within(from..from + bytes, to);
                    // SAFETY: both ranges are within the vector.
                    let returns_target = unsafe {
                        let start = buffer.as_mut_ptr();
                        mesoform_memmove(start.add(to), start.add(from), bytes) == start.add(to)
                    };
                    assert!(
                        returns_target && buffer == expected,
                        "{bytes} bytes from {from} to {to}"
                    );
                }
            }
        }
    }

    #[test]
    fn memcmp_compares_first_difference() {
        let compare = |one: &[u8], other: &[u8]| {
            // SAFETY: both slices have at least this length.
            unsafe { mesoform_memcmp(one.as_ptr(), other.as_ptr(), one.len().min(other.len())) }
        };
        for bytes in lengths() {
            let one = pattern(bytes);
            assert_eq!(compare(&one, &one.clone()), 0);
            for at in (0..bytes).step_by(1 + bytes / 40) {
                for byte in [0, 1, 127, 128, 255] {
                    let mut other = one.clone();
                    other[at] = byte;
                    // Bytes after the first difference must not affect the result.
                    other[at + 1..].fill(!byte);
                    let sign = compare(&one, &other).signum();
                    assert_eq!(sign, one.cmp(&other) as c_int, "{bytes} bytes, {byte} at {at}");
                }
            }
        }
    }
}
