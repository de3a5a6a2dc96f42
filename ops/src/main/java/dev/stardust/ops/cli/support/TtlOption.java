package dev.stardust.ops.cli.support;

import dev.stardust.ops.cli.context.Units;
import picocli.CommandLine.Option;

/** The option that gives a new VM or snapshot a time to live. */
public final class TtlOption {
    @Option(
            names = "--ttl",
            paramLabel = "DURATION",
            description = "Remove each new VM or snapshot after this time, such as 30m or 2d (default: never).")
    private String ttl;

    /** Returns null without the option. */
    public Integer seconds() {
        return ttl == null ? null : Units.seconds("--ttl", ttl);
    }
}
