package dev.stardust.cluster.text;

import java.io.IOException;

/** A file is not in a supported text encoding. The message names the file, the cause and the remedy. */
public final class TextEncodingException extends IOException {
    private static final long serialVersionUID = 1L;

    TextEncodingException(String name, String cause) {
        super(name + " is not UTF-8 text (" + cause + "): save it as UTF-8");
    }
}
