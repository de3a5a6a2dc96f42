/*
 * A guest that tests whether this host's KVM can run Linux. It executes kernel-mode instructions that every x86-64
 * Linux needs and that a KVM which emulates kernel code may lack. It then prints "ok" on the serial port and requests
 * a reset. It starts in long mode, with interrupts off and RAM mapped from address 0.
 */
.globl _start
_start:
        mov $stack, %rsp
        /* As in the slow paths of Linux's allocator. */
        xor %eax, %eax
        xor %edx, %edx
        mov $1, %ebx
        xor %ecx, %ecx
        lock cmpxchg16b sixteen
        /* As in every task switch. */
        mov %cr4, %rax
        or $0x200, %rax                 /* OSFXSR */
        mov %rax, %cr4
        fxsave area
        fxrstor area
        /* A trap, which Linux uses to patch its own code. */
        lea trap(%rip), %rax
        mov %ax, idt + 3 * 16
        shr $16, %rax
        mov %ax, idt + 3 * 16 + 6
        mov %cs, %ax
        mov %ax, idt + 3 * 16 + 2
        lidt idtr
        int3
after:
        mov $0x3f8, %edx
        mov $'o', %al
        out %al, (%dx)
        mov $'k', %al
        out %al, (%dx)
        mov $'\n', %al
        out %al, (%dx)
        mov $0xfe, %al
        out %al, $0x64
1:      hlt
        jmp 1b

trap:   iretq

        .data
        .balign 16
sixteen:
        .quad 0, 0
        .balign 16
area:   .skip 512
        .balign 16
idt:    .skip 3 * 16
        .word 0, 0
        .byte 0, 0x8e                   /* an interrupt gate that is present */
        .word 0
        .long 0, 0
idtr:   .word 4 * 16 - 1
        .quad idt
        .balign 16
        .skip 4096
stack:
