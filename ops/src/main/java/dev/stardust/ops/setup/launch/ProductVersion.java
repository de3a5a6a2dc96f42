package dev.stardust.ops.setup.launch;

import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;

/**
 * The version of this installation. The commit is kept outside the jars, so that a commit that changes no code
 * invalidates neither class archives nor Secure Boot signatures.
 */
public final class ProductVersion {
    private static final String UNKNOWN = "unknown";
    private static final String NUMBER = readNumber();
    private static final String COMMIT = readCommit();

    private ProductVersion() {}

    /** Returns the version in {@code pom.xml}, or {@code unknown} if Maven did not build these classes. */
    public static String number() {
        return NUMBER;
    }

    /** Returns the version and the commit, as in {@code 1.2.3 (commit 0123abcd)}. */
    public static String text() {
        return NUMBER + " (commit " + COMMIT + ")";
    }

    private static String readNumber() {
        try (InputStream in = ProductVersion.class.getResourceAsStream("version")) {
            return in == null ? UNKNOWN : new String(in.readAllBytes(), StandardCharsets.UTF_8).strip();
        } catch (IOException e) {
            return UNKNOWN;
        }
    }

    private static String readCommit() {
        try {
            return Files.readString(Installation.programDirectory().resolve("commit"))
                    .strip();
        } catch (IOException e) {
            return UNKNOWN;
        }
    }
}
