package dev.stardust.hypervisor.libc;

import java.util.Locale;
import jnr.ffi.LibraryLoader;

/** The operating system of this host; {@code docs/guides/platforms.md} tells what differs. */
public enum HostSystem {
    LINUX,
    MACOS,
    WINDOWS;

    /** Has a Linux stand in for the system that it names, for tests. */
    public static final String VARIABLE = "STARDUST_SYSTEM";

    /** This one's. */
    public static final HostSystem HERE = named(System.getenv().getOrDefault(VARIABLE, System.getProperty("os.name")));

    /** Whether it is Linux. */
    public static final boolean IS_LINUX = HERE == LINUX;

    /** By the start of Java's name for it; {@link SelfTest} refuses those that are none of the three. */
    public static HostSystem named(String name) {
        String lower = name.toLowerCase(Locale.ROOT);
        return lower.startsWith("mac") ? MACOS : lower.startsWith("windows") ? WINDOWS : LINUX;
    }

    /** Why something cannot be done on the others. */
    public static String needsLinux(String what) {
        return what + " takes a host with Linux (docs/guides/platforms.md)";
    }

    /** The C library, whose numbers and structures are taken for Linux's. */
    public static <T> T libc(Class<T> bindings) {
        if (!IS_LINUX) {
            throw new UnsatisfiedLinkError(needsLinux("this"));
        }
        return LibraryLoader.create(bindings).load("c");
    }
}
