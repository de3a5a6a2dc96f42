package dev.stardust.hypervisor.sandbox;

import static dev.stardust.hypervisor.sandbox.SandboxNumbers.CAP_CHOWN;
import static dev.stardust.hypervisor.sandbox.SandboxNumbers.CAP_DAC_OVERRIDE;
import static dev.stardust.hypervisor.sandbox.SandboxNumbers.CAP_DAC_READ_SEARCH;
import static dev.stardust.hypervisor.sandbox.SandboxNumbers.CAP_FOWNER;
import static dev.stardust.hypervisor.sandbox.SandboxNumbers.CAP_FSETID;
import static dev.stardust.hypervisor.sandbox.SandboxNumbers.CAP_MKNOD;
import static dev.stardust.hypervisor.sandbox.SandboxNumbers.CAP_SETFCAP;
import static dev.stardust.hypervisor.sandbox.SandboxNumbers.CAP_SYS_ADMIN;

import dev.stardust.hypervisor.libc.Errno;
import dev.stardust.hypervisor.libc.HostSystem;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/**
 * The sandbox of an external program that reads a guest's or an image's data, such as debugfs. The program can read the
 * system's programs and libraries, and otherwise only the files that are named here. Under root it keeps the
 * capabilities that bypass file modes, because the files may belong to other users.
 */
public final class ToolSandbox {
    private static final List<String> PROGRAMS =
            List.of("/usr", "/bin", "/sbin", "/lib", "/lib64", "/nix/store", "/home/linuxbrew/.linuxbrew");

    /** Without /proc, where the thread that starts the program would expose this process's memory. */
    private static final List<String> PUBLIC_FILES = List.of(
            "/dev/random",
            "/dev/urandom",
            "/etc/ld.so.cache",
            "/etc/localtime",
            "/etc/mke2fs.conf",
            "/etc/depmod.d",
            "/etc/nsswitch.conf",
            "/etc/passwd",
            "/etc/group");

    /** Other variables may hold credentials. */
    private static final Pattern VARIABLES =
            Pattern.compile("PATH|LANG|LC_[A-Z]+|TZ|LD_LIBRARY_PATH|SOURCE_DATE_EPOCH");

    /** The access mode and O_TRUNC. Before ABI 3, Landlock would let O_RDONLY with O_TRUNC empty a read-only file. */
    private static final int OPEN_MASK = 01003;

    private static final long[] OPEN_FLAGS = {0, 1, 2, 01001, 01002};

    /** The fcntl(2) commands for descriptors and locks. F_SETOWN could signal other processes. */
    private static final long[] FCNTL = {0, 1, 2, 3, 4, 5, 6, 7, 36, 37, 38, 1030};

    /** Null until the first query. A failed query is repeated, which a static initializer would not allow. */
    private static volatile Boolean available;

    private final Landlock files = new Landlock();
    private final Set<Long> capabilities = new HashSet<>(Set.of(CAP_DAC_OVERRIDE, CAP_DAC_READ_SEARCH));
    private boolean unpacks;
    private boolean fakeroot;

    /** Whether this host can sandbox programs, which needs x86-64, Landlock and glibc 2.34. */
    public static boolean isAvailable() {
        if (available == null) {
            available = HostSystem.IS_LINUX
                    && System.getProperty("os.arch").equals("amd64")
                    && Landlock.abi() > 0
                    && SandboxedProcess.isAvailable();
        }
        return available;
    }

    /** Allows reading a file, a block device or a directory tree. Paths must exist when they are named. */
    public ToolSandbox read(Path path) {
        files.readDevice(path);
        return this;
    }

    /** Allows reading a directory tree with all its extended attributes. The kernel hides some from users other than root. */
    public ToolSandbox archive(Path directory) {
        capabilities.add(CAP_SYS_ADMIN);
        return read(directory);
    }

    /** Allows listing all directories, which grub-fstest does to open a file. */
    public ToolSandbox listDirectories() {
        files.list(Path.of("/"));
        return this;
    }

    /** Allows reading and writing a file, or the regular files in a directory tree. */
    public ToolSandbox write(Path path) {
        files.write(path);
        return this;
    }

    /** Allows writing an output file. It is created if it is missing, because a rule can name only a file that exists. */
    public ToolSandbox create(Path file) throws IOException {
        if (Files.notExists(file)) {
            Files.createFile(file);
        }
        return write(file);
    }

    /** Allows creating links, and files of every mode and owner, in a directory tree. */
    public ToolSandbox unpack(Path directory) {
        unpacks = true;
        capabilities.addAll(Set.of(CAP_CHOWN, CAP_FOWNER, CAP_FSETID, CAP_SETFCAP));
        files.unpack(directory);
        return this;
    }

    /** Lets root also unpack device files. */
    public ToolSandbox withDeviceFiles() {
        capabilities.add(CAP_MKNOD);
        return this;
    }

    /** Allows the signals and sockets with which fakeroot controls its daemon. */
    public ToolSandbox withFakeroot() {
        fakeroot = true;
        files.connect().listenAnywhere();
        return this;
    }

    /**
     * Starts a program with pipes as its standard streams. Its environment has only harmless variables.
     *
     * @param builder its command starts with the program's path
     */
    public Process start(ProcessBuilder builder) throws IOException {
        builder.environment().keySet().removeIf(VARIABLES.asMatchPredicate().negate());
        PROGRAMS.forEach(path -> files.execute(Path.of(path)));
        PUBLIC_FILES.forEach(path -> files.read(Path.of(path)));
        files.write(Path.of("/dev/null")).execute(Path.of(builder.command().get(0)));
        Stream.of(builder.environment().getOrDefault("PATH", "").split(":"))
                .map(Path::of)
                .filter(directory ->
                        directory.isAbsolute() && (directory.endsWith("bin") || directory.endsWith("sbin")))
                .forEach(directory -> files.execute(directory).read(directory.resolveSibling("lib")));
        Seccomp filter = filter();
        long[] kept = capabilities.stream().mapToLong(Long::longValue).toArray();
        // ABI 1 refuses every hard link between two directories.
        boolean limitsFiles = !unpacks || Landlock.abi() > 1;
        return SandboxedProcess.start(builder, () -> {
            Privileges.drop(kept);
            filter.installOnThread();
            if (limitsFiles) {
                files.restrictThread();
            }
        });
    }

    private Seccomp filter() {
        Seccomp filter = new Seccomp()
                .refuseNewerThan(Syscall.LANDLOCK_RESTRICT_SELF)
                .refuse(Syscall.OPENAT2, Errno.ENOSYS)
                .allowIfMasked(Syscall.OPENAT, 2, OPEN_MASK, OPEN_FLAGS)
                .allowIfMasked(Syscall.OPEN, 1, OPEN_MASK, OPEN_FLAGS)
                .allowIf(Syscall.FCNTL, 1, FCNTL)
                .allowIf(Syscall.PRLIMIT64, 0, 0)
                .refuse(Syscall.TRUNCATE, Syscall.USERFAULTFD, Syscall.PROCESS_VM_READV, Syscall.PROCESS_VM_WRITEV)
                .refuseKernelAttacks();
        if (!fakeroot) {
            filter.refuse(Syscall.SOCKET, Syscall.CONNECT)
                    .refuse(
                            Syscall.KILL,
                            Syscall.TKILL,
                            Syscall.TGKILL,
                            Syscall.RT_SIGQUEUEINFO,
                            Syscall.RT_TGSIGQUEUEINFO,
                            Syscall.PIDFD_SEND_SIGNAL);
        }
        if (!unpacks) {
            // Landlock does not restrict changes of a file's attributes. depmod sets the mode of its output.
            filter.allowIf(Syscall.FCHMOD, 1, 0644)
                    .refuse(
                            Syscall.CHMOD,
                            Syscall.FCHMODAT,
                            Syscall.CHOWN,
                            Syscall.FCHOWN,
                            Syscall.LCHOWN,
                            Syscall.FCHOWNAT)
                    .refuse(Syscall.UTIME, Syscall.UTIMES, Syscall.FUTIMESAT, Syscall.UTIMENSAT)
                    .refuse(
                            Syscall.SETXATTR,
                            Syscall.LSETXATTR,
                            Syscall.FSETXATTR,
                            Syscall.REMOVEXATTR,
                            Syscall.LREMOVEXATTR,
                            Syscall.FREMOVEXATTR);
        }
        return filter.allowOthers();
    }
}
