package dev.stardust.hypervisor.libc;

import java.util.Locale;
import jnr.ffi.LibraryLoader;

/** The operating system of this host. {@code docs/guides/platforms.md} describes the differences. */
public enum HostSystem {
    LINUX,
    MACOS,
    WINDOWS;

    /** The environment variable that makes a Linux host behave like another system, for tests. */
    public static final String VARIABLE = "STARDUST_SYSTEM";

    /** The system of this host. */
    public static final HostSystem HERE = named(System.getenv().getOrDefault(VARIABLE, System.getProperty("os.name")));

    /** Whether this host runs Linux. */
    public static final boolean IS_LINUX = HERE == LINUX;

    /** Returns the system for Java's {@code os.name}. Unknown names map to Linux, and {@link SelfTest} rejects them. */
    public static HostSystem named(String name) {
        String lower = name.toLowerCase(Locale.ROOT);
        return lower.startsWith("mac") ? MACOS : lower.startsWith("windows") ? WINDOWS : LINUX;
    }

    /** Returns the error message for a feature that is available only on Linux. */
    public static String needsLinux(String what) {
        return what + " requires a Linux host (see docs/guides/platforms.md)";
    }

    /** Loads the C library. The bindings assume Linux's constants and structures, so other systems are refused. */
    public static <T> T libc(Class<T> bindings) {
        if (!IS_LINUX) {
            throw new UnsatisfiedLinkError(needsLinux("this feature"));
        }
        return LibraryLoader.create(bindings).load("c");
    }
}
