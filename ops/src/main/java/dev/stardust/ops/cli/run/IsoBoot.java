package dev.stardust.ops.cli.run;

import dev.stardust.ops.apiclient.CliException;

/** The values of {@code --iso-boot}, which selects how an ISO boots. */
enum IsoBoot {
    /** Loads the kernel named in the ISO's boot menu directly. */
    FAST,
    /** Runs the ISO's own boot loader on a BIOS. */
    BIOS;

    private static final String PROTOCOL = "bios";

    /**
     * Returns the VM's {@code boot} field, or null to omit it.
     *
     * @param isoBoot the value of {@code --iso-boot}, or null
     * @param boot the value of {@code --boot}, or null
     */
    static String field(String isoBoot, String boot) {
        if (isoBoot == null || of(isoBoot) == FAST) {
            return boot;
        }
        if (boot != null) {
            throw new CliException(
                    CliException.USAGE,
                    "--boot cannot be combined with --iso-boot=bios, which runs the ISO's own boot loader");
        }
        return PROTOCOL;
    }

    private static IsoBoot of(String word) {
        return switch (word) {
            case "fast" -> FAST;
            case "bios" -> BIOS;
            default ->
                throw new CliException(CliException.USAGE, "--iso-boot must be fast or bios, not '" + word + "'");
        };
    }
}
