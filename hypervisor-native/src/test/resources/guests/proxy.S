/*
 * Performs 32-bit accesses for a test. The mailbox at 2 MiB holds a command, an address and a value, each of 8 bytes.
 * Commands: 1 load, 2 store, 3 in, 4 out, 5 increment. The guest clears the command when it is done, but repeats an
 * increment, and counts each in the fourth word.
 */
.globl _start
_start:
        mov $0x200000, %ebx
next:   mov (%rbx), %ecx
        mov 8(%rbx), %rdx
        mov 16(%rbx), %eax
        cmp $1, %ecx
        jb next
        je load
        cmp $3, %ecx
        jb store
        je input
        cmp $4, %ecx
        je output
        incl (%rdx)
        incl 24(%rbx)
        jmp next
load:   mov (%rdx), %eax
        jmp done
store:  mov %eax, (%rdx)
        jmp done
input:  in %dx, %eax
        jmp done
output: out %eax, %dx
done:   mov %eax, 16(%rbx)
        movl $0, (%rbx)
        jmp next
