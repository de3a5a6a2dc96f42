package dev.stardust.vm.folder;

import dev.stardust.chunk.file.ProcessUser;
import dev.stardust.hypervisor.libc.ListeningSockets;
import dev.stardust.vm.device.SharedFolder;
import dev.stardust.vm.network.PidFile;
import dev.stardust.vm.qemu.Programs;
import dev.stardust.vm.spec.FolderMount;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;

/**
 * Serves folders of this host to machines: a virtiofsd for each, which sees nothing else of the host. It goes on while its node is
 * away and ends with the machine that is connected to it. Blocks; thread safe.
 */
public final class HostFolders {
    private static final String TAG = "folder-";
    private static final String SOCKET = ".sock";
    private static final String PID = ".pid";

    private static final long READY_WITHIN_NS = TimeUnit.SECONDS.toNanos(20);
    private static final long POLL_NS = TimeUnit.MILLISECONDS.toNanos(5);

    /**
     * Runs what comes behind three words with a folder at a place of its own, in a namespace that is its alone: there a folder can be made
     * read-only with all that is mounted in it, which not every virtiofsd can, and QEMU's has its lock files somewhere that
     * anybody may write and nobody has to clean.
     */
    private static final String AT_PLACE =
            """
            set -e
            mount --rbind "$1" "$2"
            if [ "$3" = ro ]; then
              while read -r _ _ _ _ at _; do
                at=$(printf %b "$at")
                case "$at" in "$2" | "$2"/*) mount -o remount,bind,ro "$at" ;; esac
              done </proc/self/mountinfo
            fi
            mount -t tmpfs tmpfs /run
            shift 3
            exec "$@"
            """;

    /** What a guest knows a VM's folder of that index by. */
    public static String tag(int index) {
        return TAG + index;
    }

    /**
     * Serves these to a machine that is about to be made, in place of what served one before.
     *
     * @param vm the VM's folder
     * @throws IOException in words for the user; nothing is left behind
     */
    public List<SharedFolder> serve(Path vm, List<FolderMount> folders) throws IOException {
        stop(vm);
        if (folders.isEmpty()) {
            return List.of();
        }
        FolderProgram program = FolderProgram.find();
        List<SharedFolder> served = new ArrayList<>();
        try {
            for (FolderMount folder : folders) {
                String tag = tag(served.size());
                start(program, vm, tag, folder);
                served.add(new SharedFolder(tag, tag + SOCKET));
            }
            return served;
        } catch (IOException | RuntimeException e) {
            stop(vm);
            throw e;
        }
    }

    private static void start(FolderProgram program, Path vm, String tag, FolderMount mount) throws IOException {
        Path folder = Path.of(mount.folder());
        if (!Files.isDirectory(folder)) {
            throw new IOException(
                    Files.exists(folder)
                            ? folder + " is no folder: give the one that it is in, or copy it by 'stardust cp'"
                            : "there is no folder " + folder
                                    + " on this host, or its node may not see it: make it first");
        }
        Path place = Files.createDirectories(vm.resolve(tag));
        Path socket = vm.resolve(tag + SOCKET);
        Files.deleteIfExists(socket);
        Path log = vm.resolve(tag + ".log");
        boolean root = ProcessUser.isRoot();
        // A Ctrl-C that is meant for the node does not reach it.
        List<String> command =
                new ArrayList<>(List.of(Programs.require("setsid", "util-linux").toString()));
        command.addAll(namespaces(root));
        command.addAll(List.of("sh", "-c", AT_PLACE, "sh"));
        command.addAll(List.of(folder.toString(), place.toString(), mount.readOnly() ? "ro" : "rw"));
        command.addAll(program.command(place, socket, root));
        Process process = new ProcessBuilder(command)
                .redirectInput(Path.of("/dev/null").toFile())
                .redirectErrorStream(true)
                .redirectOutput(log.toFile())
                .start();
        Files.writeString(vm.resolve(tag + PID), process.pid() + "\n");
        long end = System.nanoTime() + READY_WITHIN_NS;
        while (!ListeningSockets.has(socket)) {
            if (!process.isAlive() || System.nanoTime() > end) {
                process.destroyForcibly();
                throw new IOException("folder " + folder + " cannot be given to a guest: "
                        + Files.readString(log, StandardCharsets.ISO_8859_1).strip());
            }
            LockSupport.parkNanos(POLL_NS);
        }
    }

    /** Root needs only a mount namespace. */
    private static List<String> namespaces(boolean root) throws IOException {
        Path unshare = Programs.require("unshare", "util-linux");
        return root
                ? List.of(unshare.toString(), "--mount")
                : new UserNamespaces(unshare, Path.of("/proc/sys")).command();
    }

    /** Ends what serves folders to a VM, if there is anything, and removes its files. */
    public void stop(Path vm) throws IOException {
        if (!Files.isDirectory(vm)) {
            return;
        }
        try (DirectoryStream<Path> pids = Files.newDirectoryStream(vm, TAG + "*" + PID)) {
            for (Path pid : pids) {
                String tag = pid.getFileName().toString().replace(PID, "");
                PidFile.process(pid, "--socket-path=" + vm.resolve(tag + SOCKET))
                        .ifPresent(PidFile::end);
                Files.deleteIfExists(vm.resolve(tag + SOCKET));
                Files.deleteIfExists(pid);
            }
        }
    }
}
