/* Repeatedly writes the round number to 64 pages starting at 3 MiB. The round counter is at 2 MiB. */
.globl _start
_start:
        xor %ecx, %ecx
1:      inc %rcx
        mov $0x300000, %edi
        mov $64, %edx
2:      mov %rcx, (%rdi)
        add $4096, %rdi
        dec %edx
        jnz 2b
        mov %rcx, 0x200000
        jmp 1b
