package dev.stardust.ops.cli.support;

import dev.stardust.ops.cli.context.CliContext;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.nio.charset.Charset;

/** Asks the user to confirm a destructive action. */
public final class Confirmation {
    private Confirmation() {}

    /** An empty answer or the end of input counts as no. */
    public static boolean isGiven(String question) throws IOException {
        CliContext.current().err().print(question + " [y/N] ");
        CliContext.current().err().flush();
        String answer = new BufferedReader(
                        new InputStreamReader(CliContext.current().in(), Charset.defaultCharset()))
                .readLine();
        return answer != null && answer.strip().matches("(?i)y|yes");
    }
}
