package dev.stardust.hypervisor.libc;

/** The Linux errno values that Stardust handles, from {@code asm-generic/errno-base.h} and {@code errno.h}. */
public final class Errno {
    public static final int EPERM = 1;
    public static final int ENOENT = 2;
    public static final int EINTR = 4;
    public static final int EIO = 5;
    public static final int ENXIO = 6;
    public static final int EBADF = 9;
    public static final int EAGAIN = 11;
    public static final int ENOMEM = 12;
    public static final int EACCES = 13;
    public static final int EFAULT = 14;
    public static final int EBUSY = 16;
    public static final int EEXIST = 17;
    public static final int ENODEV = 19;
    public static final int EINVAL = 22;
    public static final int EMFILE = 24;
    public static final int ENOTTY = 25;
    public static final int ENOSPC = 28;
    public static final int EPIPE = 32;
    public static final int ENOSYS = 38;
    public static final int EPROTO = 71;
    public static final int EBADFD = 77;
    public static final int EOPNOTSUPP = 95;
    public static final int EADDRINUSE = 98;
    public static final int ECONNRESET = 104;
    public static final int ECONNREFUSED = 111;

    private Errno() {}

    /** Returns the error's name and a readable description. */
    public static String text(int errno) {
        return switch (errno) {
            case EPERM -> "EPERM, operation not permitted";
            case ENOENT -> "ENOENT, no such file or directory";
            case EINTR -> "EINTR, interrupted by a signal";
            case EIO -> "EIO, input or output error";
            case ENXIO -> "ENXIO, no such device or address";
            case EBADF -> "EBADF, bad file descriptor";
            case EAGAIN -> "EAGAIN, resource temporarily unavailable";
            case ENOMEM -> "ENOMEM, out of memory";
            case EACCES -> "EACCES, permission denied";
            case EFAULT -> "EFAULT, bad address";
            case EBUSY -> "EBUSY, device or resource busy";
            case EEXIST -> "EEXIST, already exists";
            case ENODEV -> "ENODEV, no such device";
            case EINVAL -> "EINVAL, invalid argument";
            case EMFILE -> "EMFILE, too many open files: raise 'ulimit -n'";
            case ENOTTY -> "ENOTTY, the device does not support this ioctl";
            case ENOSPC -> "ENOSPC, no space left on the disk";
            case EPIPE -> "EPIPE, broken pipe";
            case EPROTO -> "EPROTO, protocol error";
            case EBADFD -> "EBADFD, the network interface no longer exists";
            case EADDRINUSE -> "EADDRINUSE, address in use";
            case ECONNRESET -> "ECONNRESET, connection reset by peer";
            case ECONNREFUSED -> "ECONNREFUSED, connection refused";
            case ENOSYS -> "ENOSYS, not implemented by this kernel";
            case EOPNOTSUPP -> "EOPNOTSUPP, not supported";
            default -> "error number " + errno;
        };
    }
}
