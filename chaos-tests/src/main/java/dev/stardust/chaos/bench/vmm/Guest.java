package dev.stardust.chaos.bench.vmm;

import java.nio.file.Path;

/**
 * A guest that every VMM in the benchmark runs.
 *
 * @param name its label in the report
 * @param kernel an ELF file
 * @param args its command line, without the arguments that a VMM adds
 */
record Guest(String name, Path kernel, String args) {
    /** RAM of a guest whose start is measured. */
    static final int MEMORY_MIB = 64;
}
