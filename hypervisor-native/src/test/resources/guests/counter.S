/* Increments a counter at address 2 MiB forever, without causing a VM exit. */
.globl _start
_start:
        incq 0x200000
        jmp _start
