package dev.stardust.chaos.lab;

import dev.stardust.chaos.ToolException;
import java.util.Locale;

/** Selects where tests run Linux guests: directly on this host, or in an emulated lab machine. */
enum LinuxMode {
    /** On this host if its KVM can run them, otherwise in a lab machine. */
    AUTO,
    HOST,
    LAB;

    private static final String VARIABLE = "STARDUST_LINUX";

    /** The mode that the launcher's {@code --linux} option selected. */
    static LinuxMode fromEnvironment() {
        return of(System.getenv().getOrDefault(VARIABLE, "auto"));
    }

    static LinuxMode of(String word) {
        for (LinuxMode mode : values()) {
            if (mode.name().toLowerCase(Locale.ROOT).equals(word)) {
                return mode;
            }
        }
        throw new ToolException(ToolException.REFUSED, "--linux must be auto, host or lab, not '" + word + "'");
    }
}
