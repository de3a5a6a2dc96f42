package dev.stardust.vm.worker.save;

import java.util.Locale;
import java.util.stream.Stream;

/**
 * What a guest finds in its persistent memory when it boots.
 *
 * @param reason the explanation for users; may be empty
 */
public record BootState(Kind kind, String reason) {
    public static final BootState EMPTY = new BootState(Kind.EMPTY, "");

    /** The codes are part of the save format and of the guest's interface. */
    public enum Kind {
        EMPTY(0),
        CLEAN(1),
        UNCLEAN(2),
        REJECTED(3),
        WITHHELD(4),
        LOST(5);

        private final int code;

        Kind(int code) {
            this.code = code;
        }

        public int code() {
            return code;
        }

        public String label() {
            return name().toLowerCase(Locale.ROOT);
        }

        static Kind of(int code) {
            return Stream.of(values())
                    .filter(kind -> kind.code == code)
                    .findAny()
                    .orElseThrow(() -> new IllegalArgumentException("unknown state " + code));
        }
    }
}
