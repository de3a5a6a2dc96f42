package dev.stardust.ops.cli.docker.image;

import java.io.ByteArrayOutputStream;
import java.io.OutputStream;
import java.nio.charset.StandardCharsets;
import java.util.Map;
import java.util.regex.Pattern;

/** Passes a builder's output to the client line by line, without the builder's own names for images. */
final class BuildOutput extends OutputStream {
    private static final int MAX_LINE_BYTES = 16 << 10;
    private static final int MAX_KEPT_CHARS = 64 << 10;

    private final Messages messages;
    private final boolean quiet;
    private final Map<String, String> bases;
    private final Pattern ofResult;
    private final ByteArrayOutputStream line = new ByteArrayOutputStream();

    /** The end of the output of a quiet build, which is shown only after a failure. */
    private final StringBuilder kept = new StringBuilder();

    private boolean committed;

    /** @param bases the builder's source for each base image, by the image's name */
    BuildOutput(Messages messages, boolean quiet, String name, Map<String, String> bases) {
        this.bases = bases;
        this.messages = messages;
        this.quiet = quiet;
        ofResult = Pattern.compile(
                "(\\[\\d+/\\d+] )?(COMMIT|Successfully tagged) localhost/" + Pattern.quote(name) + ":.*\\n");
    }

    @Override
    public void write(int b) {
        line.write(b);
        if (b == '\n' || line.size() >= MAX_LINE_BYTES) {
            endLine();
        }
    }

    private void endLine() {
        String text = line.toString(StandardCharsets.UTF_8);
        line.reset();
        for (Map.Entry<String, String> base : bases.entrySet()) {
            text = text.replace("FROM " + base.getValue(), "FROM " + base.getKey());
        }
        committed |= ofResult.matcher(text).matches();
        if (ofResult.matcher(text).matches() || (committed && text.matches("(--> )?[0-9a-f]{11,64}\n"))) {
            return;
        }
        if (quiet) {
            kept.append(text).delete(0, Math.max(0, kept.length() - MAX_KEPT_CHARS));
        } else if (!text.isEmpty()) {
            messages.print(text);
        }
    }

    /** Sends the output that the client has not seen. */
    void failed() {
        endLine();
        if (!kept.isEmpty()) {
            messages.print(kept.toString());
        }
    }
}
