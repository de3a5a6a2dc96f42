package dev.stardust.ops.cli.context;

import dev.stardust.chunk.format.GuestText;
import dev.stardust.chunk.store.file.ProcessContext;
import dev.stardust.ops.apiclient.CliException;
import java.io.FileDescriptor;
import java.io.FileOutputStream;
import java.io.InputStream;
import java.io.OutputStream;
import java.io.PrintStream;
import java.nio.charset.Charset;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import java.util.Optional;
import java.util.function.IntSupplier;

/**
 * The working directory, environment and streams of one command. Commands and their child processes use these and
 * not the JVM's own, so that several can run in one JVM.
 */
public final class CliContext {
    private static final CliContext PROCESS = new CliContext(
            Path.of(""),
            System.getenv(),
            System.in,
            new FileOutputStream(FileDescriptor.out),
            new FileOutputStream(FileDescriptor.err));

    /** Inherited, because a command starts threads that read and write its streams. */
    private static final InheritableThreadLocal<CliContext> CURRENT = new InheritableThreadLocal<>();

    private final ProcessContext children;
    private final InputStream in;
    private final OutputStream out;
    private final OutputStream err;
    private final LauncherConnection launcher;

    /** A context without a terminal and without signals. Relative paths are resolved against {@code directory}. */
    public CliContext(
            Path directory, Map<String, String> environment, InputStream in, OutputStream out, OutputStream err) {
        this(directory, environment, in, out, err, null);
    }

    CliContext(
            Path directory,
            Map<String, String> environment,
            InputStream in,
            OutputStream out,
            OutputStream err,
            LauncherConnection launcher) {
        this.launcher = launcher;
        this.children = new ProcessContext(directory, environment);
        this.in = in;
        this.out = out;
        this.err = err;
    }

    /** The context of the command that this thread works for; the process's own if none was given. */
    public static CliContext current() {
        CliContext context = CURRENT.get();
        return context == null ? PROCESS : context;
    }

    /** Runs a command with this as its current context. */
    public int run(IntSupplier command) {
        CliContext before = CURRENT.get();
        CURRENT.set(this);
        try {
            return children.run(command);
        } finally {
            CURRENT.set(before);
        }
    }

    /** Whether the process's terminal, signals and exit belong to this command. */
    public boolean ownsProcess() {
        return this == PROCESS;
    }

    /** Returns the launcher if the command runs in the resident JVM. */
    public Optional<LauncherConnection> launcher() {
        return Optional.ofNullable(launcher);
    }

    /** In the resident JVM, starts the command again in a plain JVM. The command must not have changed, read or printed anything yet. */
    public void requirePlainJvm() {
        if (launcher != null) {
            throw launcher.decline();
        }
    }

    public Map<String, String> environment() {
        return children.environment();
    }

    /** The value of an environment variable, or null. */
    public String variable(String name) {
        return environment().get(name);
    }

    /** The file that the user means. {@code -} stays as it is, because it stands for a standard stream. */
    public Path path(String typed) {
        if (GuestText.hasRawBytes(typed)) {
            throw new CliException(
                    CliException.USAGE,
                    "cannot use the path " + new String(GuestText.bytes(typed), StandardCharsets.UTF_8)
                            + ": it is not valid UTF-8. Rename the file, or use a symbolic link to it");
        }
        Path path = typed.equals("-") ? Path.of(typed) : children.directory().resolve(typed);
        if (launcher != null && isSpecial(path.normalize())) {
            requirePlainJvm();
        }
        return path;
    }

    /** Files such as /dev/stdin differ between processes, and a FIFO can be read only once. */
    private static boolean isSpecial(Path path) {
        return path.startsWith("/dev")
                || path.startsWith("/proc")
                || (Files.exists(path) && !Files.isRegularFile(path) && !Files.isDirectory(path));
    }

    /** Standard input. */
    public InputStream in() {
        return ownsProcess() ? System.in : in;
    }

    /** Standard output for bytes: unbuffered, and a failed write throws. */
    public OutputStream rawOut() {
        return out;
    }

    /** Standard error for bytes: unbuffered, and a failed write throws. */
    public OutputStream rawErr() {
        return err;
    }

    /** Standard output for text. */
    public PrintStream out() {
        return ownsProcess() ? System.out : new PrintStream(out, true, Charset.defaultCharset());
    }

    /** Standard error for text. */
    public PrintStream err() {
        return ownsProcess() ? System.err : new PrintStream(err, true, Charset.defaultCharset());
    }
}
