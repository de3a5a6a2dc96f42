package dev.stardust.chunk.http;

import java.io.IOException;

/** A response that a {@link RangeReader} rejects. */
public final class RangeException extends IOException {
    private static final long serialVersionUID = 1;

    /** What is wrong with the response. */
    public enum Reason {
        WRONG_RANGE("the server returned the wrong byte range"),
        CHANGED("the file changed on the server"),
        TOO_LONG("the response is longer than the file");

        private final String text;

        Reason(String text) {
            this.text = text;
        }
    }

    private final Reason reason;

    RangeException(Reason reason) {
        super(reason.text);
        this.reason = reason;
    }

    public Reason reason() {
        return reason;
    }
}
