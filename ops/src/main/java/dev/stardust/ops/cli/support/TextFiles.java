package dev.stardust.ops.cli.support;

import dev.stardust.cluster.text.EncodedText;
import dev.stardust.cluster.text.TextEncodingException;
import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.cli.context.CliContext;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import picocli.CommandLine.ITypeConverter;

/**
 * Reads a text file that an option names.
 */
public final class TextFiles {

    private TextFiles() {}

    /** Leaves a relative path for {@link #read} to resolve, so that messages show it as the user typed it. */
    public static final class AsTyped implements ITypeConverter<Path> {
        @Override
        public Path convert(String typed) {
            return Path.of(typed);
        }
    }

    /** Reads a file, or standard input for {@code -}. */
    public static String read(Path file) {
        try {
            return EncodedText.decode(
                    file.toString(),
                    file.toString().equals("-")
                            ? CliContext.current().in().readAllBytes()
                            : Files.readAllBytes(CliContext.current().path(file.toString())));
        } catch (TextEncodingException e) {
            throw new CliException(CliException.USAGE, e.getMessage());
        } catch (IOException e) {
            throw new CliException(CliException.NOT_FOUND, "cannot read " + file + ": check the path");
        }
    }
}
