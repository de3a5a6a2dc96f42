package dev.stardust.vm.spec;

import java.util.Arrays;
import java.util.List;
import java.util.Locale;
import java.util.Optional;

/** Converts Linux signal names to numbers. */
public final class Signals {
    private static final int MOST = 64;
    private static final int FIRST_REAL_TIME = 34;

    /** In numerical order, starting at 1. The numbers are the same on all supported architectures. */
    private static final List<String> NAMES = Arrays.asList(
            ("HUP INT QUIT ILL TRAP ABRT BUS FPE KILL USR1 SEGV USR2 PIPE ALRM TERM STKFLT CHLD CONT STOP TSTP TTIN TTOU"
                            + " URG XCPU XFSZ VTALRM PROF WINCH IO PWR SYS")
                    .split(" "));

    private Signals() {}

    /** Parses a signal such as {@code SIGTERM}, {@code term}, {@code 15} or {@code RTMIN+3}. */
    public static Optional<Integer> number(String text) {
        String name = text.toUpperCase(Locale.ROOT).replaceFirst("^SIG", "");
        if (name.matches("[0-9]{1,2}")) {
            return Optional.of(Integer.parseInt(name)).filter(n -> n >= 1 && n <= MOST);
        }
        if (name.matches("RTMIN(\\+[0-9]{1,2})?")) {
            return Optional.of(FIRST_REAL_TIME + (name.length() > 6 ? Integer.parseInt(name.substring(6)) : 0))
                    .filter(n -> n <= MOST);
        }
        return Optional.of(NAMES.indexOf(name) + 1).filter(n -> n > 0);
    }
}
