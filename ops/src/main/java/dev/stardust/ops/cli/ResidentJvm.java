package dev.stardust.ops.cli;

import dev.stardust.hypervisor.libc.OwnerOnly;
import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.cli.context.CliContext;
import dev.stardust.ops.cli.context.LauncherConnection;
import dev.stardust.ops.cli.context.ShortForms;
import java.io.File;
import java.io.IOException;
import java.net.StandardProtocolFamily;
import java.net.UnixDomainSocketAddress;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.channels.SelectionKey;
import java.nio.channels.Selector;
import java.nio.channels.ServerSocketChannel;
import java.nio.channels.SocketChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.security.SecureRandom;
import java.util.List;
import java.util.Set;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import org.jline.utils.Signals;

/** A background JVM that runs commands for the native launcher, so that they do not wait for a JVM to start. */
final class ResidentJvm {
    private static final int SECRET_BYTES = 32;
    private static final int MAX_COMMANDS = 256;
    /** Once this many launchers have timed out on a stuck JVM, the next ones no longer wait for it. */
    private static final int BACKLOG = 32;

    private static final long CHECK_MS = 1_000;
    private static final String DEFAULT_IDLE_S = "600";

    private final Path socket;
    /** A sandboxed worker of the same user might reach the socket, but cannot read the secret. */
    private final byte[] secret = new byte[SECRET_BYTES];

    private final List<Long> version = installedVersion();
    private final Semaphore slots = new Semaphore(MAX_COMMANDS);
    private volatile boolean terminated;

    private volatile long usedNs = System.nanoTime();

    private ResidentJvm(Path socket) {
        this.socket = socket;
        new SecureRandom().nextBytes(secret);
    }

    /** Listens on the socket {@code args[0]}, whose directory only this user may enter. */
    public static void main(String[] args) throws IOException {
        Main.configureParser();
        ResidentJvm jvm = new ResidentJvm(Path.of(args[0]));
        // A service manager signals the launchers too, and their commands may have to clean up.
        List.of("HUP", "INT", "TERM").forEach(name -> Signals.register(name, () -> jvm.terminated = true));
        Path lockFile = ResidentStarter.lockFile(jvm.socket);
        try (FileChannel lock = FileChannel.open(
                lockFile, Set.of(StandardOpenOption.CREATE, StandardOpenOption.WRITE), OwnerOnly.file())) {
            if (lock.tryLock() != null) {
                lock.write(ByteBuffer.wrap(jvm.secret));
                Main.runTyped("help"); // Loads all commands.
                jvm.listen(lockFile);
            }
        }
        jvm.slots.acquireUninterruptibly(MAX_COMMANDS);
        System.exit(0);
    }

    /** Returns when this JVM is idle or outdated, or has lost its files. */
    private void listen(Path lockFile) throws IOException {
        long idleNs = TimeUnit.SECONDS.toNanos(Long.parseLong(
                CliContext.current().environment().getOrDefault("STARDUST_RESIDENT_IDLE_SECONDS", DEFAULT_IDLE_S)));
        Files.deleteIfExists(socket);
        try (ServerSocketChannel server = ServerSocketChannel.open(StandardProtocolFamily.UNIX);
                Selector selector = Selector.open()) {
            server.bind(UnixDomainSocketAddress.of(socket), BACKLOG)
                    .configureBlocking(false)
                    .register(selector, SelectionKey.OP_ACCEPT);
            long bound = socket.toFile().lastModified();
            usedNs = System.nanoTime();
            while (slots.availablePermits() < MAX_COMMANDS || System.nanoTime() - usedNs < idleNs) {
                selector.select(ready -> {}, CHECK_MS);
                if (socket.toFile().lastModified() != bound || !Files.exists(lockFile)) {
                    return;
                }
                if (terminated || !version.equals(installedVersion())) {
                    break;
                }
                acceptAll(server);
            }
            Files.deleteIfExists(socket);
            Files.deleteIfExists(lockFile);
        }
    }

    private static List<Long> installedVersion() {
        return Stream.of(System.getProperty("java.class.path").split(File.pathSeparator))
                .map(jar -> new File(jar).lastModified())
                .toList();
    }

    private void acceptAll(ServerSocketChannel server) throws IOException {
        while (true) {
            SocketChannel channel = server.accept();
            if (channel == null) {
                return;
            }
            if (slots.tryAcquire()) {
                new Thread(() -> serve(channel), "launcher").start();
            } else {
                channel.close();
            }
        }
    }

    private void serve(SocketChannel channel) {
        try (channel) {
            LauncherConnection launcher = new LauncherConnection(channel, secret);
            new Thread(() -> run(launcher), "command").start();
            launcher.dispatch();
        } catch (IOException e) {
            // Every connection ends this way.
        } finally {
            usedNs = System.nanoTime();
            slots.release();
        }
    }

    private static void run(LauncherConnection launcher) {
        CliContext context = launcher.context();
        try {
            launcher.exit(context.run(() -> {
                if (!ResidentCommands.includes(launcher.arguments())) {
                    throw launcher.decline();
                }
                launcher.ping(); // A launcher that has timed out already runs the command in a plain JVM.
                return Main.run(ShortForms.spelledOut(launcher.arguments()));
            }));
        } catch (LauncherConnection.Abort e) {
            // The launcher has exited, or has become a plain JVM.
        } catch (RuntimeException | Error e) {
            e.printStackTrace(context.err());
            launcher.exit(CliException.INTERNAL);
        }
    }
}
