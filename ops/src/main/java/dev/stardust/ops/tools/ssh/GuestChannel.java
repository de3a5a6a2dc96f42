package dev.stardust.ops.tools.ssh;

import dev.stardust.cluster.background.Background;
import dev.stardust.ops.tools.copy.Pieces;
import dev.stardust.ops.tools.ssh.AgentSessions.Session;
import java.io.IOException;
import java.io.OutputStream;
import java.time.Duration;
import java.util.List;
import org.apache.sshd.common.SshConstants;
import org.apache.sshd.common.channel.ChannelOutputStream;
import org.apache.sshd.server.channel.AbstractServerChannel;

/**
 * An SSH channel whose data goes to a session in the guest. One thread reads all channels of a connection, so requests
 * to the node run on other threads.
 */
abstract class GuestChannel extends AbstractServerChannel {
    /** No more than {@link Pieces} holds, so that the reading thread never blocks. */
    static final long WINDOW_BYTES = 2 << 20;

    private static final int BATCH_BYTES = 1 << 20;

    /** A pager may leave output unread for any time. */
    private static final Duration READER_TIMEOUT = Duration.ofDays(3650);

    private final Pieces input = new Pieces(false);

    private volatile boolean dataEnded;

    /** Whether the channel has closed before both directions had ended. */
    private volatile boolean aborted;

    GuestChannel() {
        super("", List.of(), null);
    }

    /** Starts to forward the client's data, and kills the session if the channel is aborted. */
    final void forwardInputTo(Session session) {
        addCloseFutureListener(closed -> {
            if (aborted) {
                Background.shared().run("ssh-close", session::kill);
            }
        });
        Background.shared().run("ssh-input", () -> {
            try {
                for (byte[] part = input.take(BATCH_BYTES); part != null; part = input.take(BATCH_BYTES)) {
                    session.write(part);
                    if (isOpen()) {
                        getLocalWindow().release(part.length);
                    }
                }
                // A command must not take the input of a broken connection for complete.
                if (!aborted) {
                    session.endInput();
                }
            } catch (IOException e) {
                fail(e.getMessage());
                session.kill();
            }
        });
    }

    /** Reports the error to the user, and closes the channel. */
    abstract void fail(String message);

    /** Sends the end of the data on a {@link #dataStream}. */
    final void endData(OutputStream data) throws IOException {
        dataEnded = true;
        data.close();
    }

    final OutputStream dataStream() {
        return new ChannelOutputStream(
                this, getRemoteWindow(), READER_TIMEOUT, log, SshConstants.SSH_MSG_CHANNEL_DATA, true);
    }

    final OutputStream errorStream() {
        return new ChannelOutputStream(
                this, getRemoteWindow(), READER_TIMEOUT, log, SshConstants.SSH_MSG_CHANNEL_EXTENDED_DATA, false);
    }

    @Override
    protected final void doWriteData(byte[] data, int offset, long length) throws IOException {
        input.write(data, offset, (int) length);
    }

    @Override
    protected final void doWriteExtendedData(byte[] data, int offset, long length) throws IOException {
        getLocalWindow().release(length); // A process has only one input.
    }

    @Override
    public final void handleEof() throws IOException {
        super.handleEof();
        input.close();
    }

    @Override
    protected final void preClose() {
        // A client closes the channel right after its last data, which may not have reached the guest yet.
        aborted = !dataEnded || !isEofSignalled();
        if (aborted) {
            input.drop();
        } else {
            input.close();
        }
        super.preClose();
    }
}
