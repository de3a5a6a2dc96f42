package dev.stardust.hypervisor.sandbox;

import dev.stardust.hypervisor.libc.Errno;
import dev.stardust.hypervisor.libc.HostSystem;
import dev.stardust.hypervisor.libc.LibC;
import dev.stardust.hypervisor.libc.Libc;
import dev.stardust.hypervisor.libc.OpenFlags;
import java.io.BufferedInputStream;
import java.io.BufferedOutputStream;
import java.io.Closeable;
import java.io.FileInputStream;
import java.io.FileOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.lang.ref.Reference;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;

/**
 * A child process that inherits the restrictions of the thread that starts it and waits for it. ProcessBuilder is not
 * used, because its pooled reaper threads would inherit them too, and pass them on to the common pool.
 */
final class SandboxedProcess extends Process {
    /** The size of posix_spawn_file_actions_t on x86-64. */
    private static final int ACTIONS_BYTES = 80;

    private static final int SIGNAL_MASK = 0x7f;
    private static final int KILLED_BY_SIGNAL = 128;

    /** The bindings of posix_spawn(3). The functions return an error number. */
    public interface Spawn {
        int posix_spawn_file_actions_init(long actions);

        int posix_spawn_file_actions_destroy(long actions);

        int posix_spawn_file_actions_adddup2(long actions, int from, int to);

        int posix_spawn_file_actions_addchdir_np(long actions, long path);

        int posix_spawn_file_actions_addclosefrom_np(long actions, int lowest);

        /** Has a seventh parameter because of a fault in jnr-ffi; see {@link LibC}. */
        int posix_spawn(long pid, long path, long actions, long attributes, long argv, long envp, long unused);

        String gnu_get_libc_version();
    }

    private static final Spawn C = HostSystem.libc(Spawn.class);

    private final CompletableFuture<Integer> spawned = new CompletableFuture<>();
    private final CompletableFuture<ProcessHandle> handle = new CompletableFuture<>();
    private final CountDownLatch exited = new CountDownLatch(1);
    private volatile int exitCode;
    private OutputStream stdin = OutputStream.nullOutputStream();
    private InputStream stdout = InputStream.nullInputStream();
    private InputStream stderr = InputStream.nullInputStream();

    private SandboxedProcess() {}

    static boolean isAvailable() {
        String[] version = C.gnu_get_libc_version().split("\\.", 3);
        return Integer.parseInt(version[0]) > 2 || Integer.parseInt(version[1]) >= 34;
    }

    /** Starts the builder's command from a new thread, after that thread has run {@code restrict}. */
    static Process start(ProcessBuilder builder, Runnable restrict) throws IOException {
        SandboxedProcess process = new SandboxedProcess();
        List<Integer> descriptors = new ArrayList<>();
        ByteBuffer actions = ByteBuffer.allocateDirect(ACTIONS_BYTES);
        long list = Libc.address(actions);
        check(C.posix_spawn_file_actions_init(list));
        try {
            int in = pipe(descriptors);
            process.stdin = new BufferedOutputStream(new FileOutputStream(pathOf(in)));
            int out = pipe(descriptors);
            process.stdout = reader(out);
            int err = builder.redirectErrorStream() ? out : pipe(descriptors);
            if (err != out) {
                process.stderr = reader(err);
            }
            check(C.posix_spawn_file_actions_adddup2(list, in, 0));
            check(C.posix_spawn_file_actions_adddup2(list, writeEnd(descriptors, out), 1));
            check(C.posix_spawn_file_actions_adddup2(list, writeEnd(descriptors, err), 2));
            // The JVM opens its files without O_CLOEXEC.
            check(C.posix_spawn_file_actions_addclosefrom_np(list, 3));
            if (builder.directory() != null) {
                ByteBuffer directory = Libc.cString(builder.directory().getPath());
                try {
                    check(C.posix_spawn_file_actions_addchdir_np(list, Libc.address(directory)));
                } finally {
                    Reference.reachabilityFence(directory);
                }
            }
            Thread thread = new Thread(() -> process.run(builder, list, restrict), "sandboxed-tool");
            thread.setDaemon(true);
            thread.start();
            // The restricted thread cannot read /proc. It reaps the child only after this.
            process.handle.complete(ProcessHandle.of(process.spawned.join()).orElseThrow());
            return process;
        } catch (IOException | RuntimeException e) {
            process.handle.complete(null);
            process.closeStreams();
            Throwable cause = e instanceof CompletionException ? e.getCause() : e;
            throw new IOException(
                    "cannot start " + builder.command().get(0) + " in a sandbox: " + cause.getMessage(), cause);
        } finally {
            descriptors.forEach(Libc.C::close);
            C.posix_spawn_file_actions_destroy(list);
            Reference.reachabilityFence(actions);
        }
    }

    /** After {@code restrict}, this thread cannot load classes from the class path. */
    private void run(ProcessBuilder builder, long actions, Runnable restrict) {
        ByteBuffer result;
        try {
            result = ByteBuffer.allocateDirect(Integer.BYTES).order(ByteOrder.nativeOrder());
            ByteBuffer arguments = strings(builder.command());
            ByteBuffer environment = strings(builder.environment().entrySet().stream()
                    .map(variable -> variable.getKey() + "=" + variable.getValue())
                    .toList());
            var unused = Errno.text(Errno.EPERM); // Loads the class for error messages.
            restrict.run();
            try {
                check(C.posix_spawn(
                        Libc.address(result),
                        arguments.getLong(0),
                        actions,
                        0,
                        Libc.address(arguments),
                        Libc.address(environment),
                        0));
            } finally {
                Reference.reachabilityFence(arguments);
                Reference.reachabilityFence(environment);
            }
        } catch (Throwable e) {
            spawned.completeExceptionally(e);
            return;
        }
        int pid = result.getInt(0);
        spawned.complete(pid);
        handle.join();
        long waited;
        do {
            waited = Libc.C.syscall(Syscall.WAIT4.number(), pid, Libc.address(result), 0, 0, 0, 0);
        } while (waited < 0 && Libc.errno() == Errno.EINTR);
        int signal = result.getInt(0) & SIGNAL_MASK;
        exitCode = waited < 0 ? -1 : signal != 0 ? KILLED_BY_SIGNAL + signal : result.getInt(0) >> Byte.SIZE;
        exited.countDown();
    }

    private static void check(int error) throws IOException {
        if (error != 0) {
            throw new IOException(Errno.text(error));
        }
    }

    /** Returns a null-terminated array of pointers, followed by the strings to which they point. */
    private static ByteBuffer strings(List<String> texts) throws IOException {
        if (texts.stream().anyMatch(text -> text.indexOf(0) >= 0)) {
            throw new IOException("an argument contains a null character");
        }
        List<byte[]> all = texts.stream()
                .map(text -> (text + '\0').getBytes(StandardCharsets.UTF_8))
                .toList();
        int at = (all.size() + 1) * Long.BYTES;
        ByteBuffer array = ByteBuffer.allocateDirect(
                        at + all.stream().mapToInt(bytes -> bytes.length).sum())
                .order(ByteOrder.nativeOrder());
        for (byte[] text : all) {
            array.putLong(Libc.address(array) + at).put(at, text);
            at += text.length;
        }
        return array;
    }

    /** Adds both ends of a new pipe to {@code descriptors}, and returns the read end. */
    private static int pipe(List<Integer> descriptors) {
        ByteBuffer ends = ByteBuffer.allocateDirect(2 * Integer.BYTES).order(ByteOrder.nativeOrder());
        Libc.check(
                Libc.C.syscall(Syscall.PIPE2.number(), Libc.address(ends), OpenFlags.CLOEXEC, 0, 0, 0, 0),
                "creating a pipe");
        descriptors.addAll(List.of(ends.getInt(0), ends.getInt(Integer.BYTES)));
        return ends.getInt(0);
    }

    private static int writeEnd(List<Integer> descriptors, int readEnd) {
        return descriptors.get(descriptors.indexOf(readEnd) + 1);
    }

    /** Through this path, either end of a pipe can be opened for reading or for writing. */
    private static String pathOf(int pipe) {
        return "/proc/self/fd/" + pipe;
    }

    /** Uses only the file's read methods, because the others would try to seek. */
    private static InputStream reader(int pipe) throws IOException {
        InputStream file = new FileInputStream(pathOf(pipe));
        return new BufferedInputStream(new InputStream() {
            @Override
            public int read() throws IOException {
                return file.read();
            }

            @Override
            public int read(byte[] bytes, int offset, int length) throws IOException {
                return file.read(bytes, offset, length);
            }

            @Override
            public void close() throws IOException {
                file.close();
            }
        });
    }

    @Override
    public OutputStream getOutputStream() {
        return stdin;
    }

    @Override
    public InputStream getInputStream() {
        return stdout;
    }

    @Override
    public InputStream getErrorStream() {
        return stderr;
    }

    @Override
    public int waitFor() throws InterruptedException {
        exited.await();
        return exitCode;
    }

    @Override
    public boolean waitFor(long timeout, TimeUnit unit) throws InterruptedException {
        return exited.await(timeout, unit);
    }

    @Override
    public boolean isAlive() {
        return exited.getCount() > 0;
    }

    @Override
    public int exitValue() {
        if (isAlive()) {
            throw new IllegalThreadStateException("the process has not exited");
        }
        return exitCode;
    }

    @Override
    public ProcessHandle toHandle() {
        return handle.join();
    }

    @Override
    public void destroy() {
        toHandle().destroy();
        closeStreams();
    }

    @Override
    public Process destroyForcibly() {
        toHandle().destroyForcibly();
        closeStreams();
        return this;
    }

    private void closeStreams() {
        for (Closeable stream : List.of(stdin, stdout, stderr)) {
            try {
                stream.close();
            } catch (IOException e) {
                // The process has exited without reading all its input.
            }
        }
    }
}
