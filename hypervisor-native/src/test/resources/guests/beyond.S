/* Waits for a flag at address 2 MiB, and then increments a counter in the second page after 8 MiB forever. */
.globl _start
_start:
        cmpq $0, 0x200000
        je _start
1:      incq 0x801000
        jmp 1b
