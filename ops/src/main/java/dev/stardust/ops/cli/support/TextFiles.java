package dev.stardust.ops.cli.support;

import dev.stardust.ops.cli.CliContext;
import dev.stardust.ops.cli.CliException;
import dev.stardust.ops.compose.EncodedText;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import picocli.CommandLine.ITypeConverter;

/** Reads a text file in UTF-8 or UTF-16, with or without a byte order mark. */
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
                    file,
                    file.toString().equals("-")
                            ? CliContext.current().in().readAllBytes()
                            : Files.readAllBytes(CliContext.current().path(file.toString())));
        } catch (IOException e) {
            throw new CliException(CliException.NOT_FOUND, "cannot read " + file + ": check the path");
        }
    }
}
