package dev.stardust.ops.tools.ssh;

import dev.stardust.cluster.background.Background;
import java.io.IOException;
import java.io.OutputStream;
import java.util.List;
import java.util.function.Consumer;
import java.util.function.Function;
import org.apache.sshd.client.future.DefaultOpenFuture;
import org.apache.sshd.client.future.OpenFuture;
import org.apache.sshd.common.SshConstants;
import org.apache.sshd.common.channel.exception.SshChannelOpenException;
import org.apache.sshd.common.util.buffer.Buffer;

/** An SSH channel for one connection of a local or dynamic port forward. The guest opens the connection. */
final class ForwardChannel extends GuestChannel {
    private final GuestLogin login;
    private final Function<Buffer, List<String>> targetParser;
    private final Consumer<String> warnings;

    private ForwardChannel(GuestLogin login, Function<Buffer, List<String>> targetParser, Consumer<String> warnings) {
        this.login = login;
        this.targetParser = targetParser;
        this.warnings = warnings;
    }

    static ForwardChannel toPort(GuestLogin login, Consumer<String> warnings) {
        return new ForwardChannel(login, open -> List.of(open.getString(), Long.toString(open.getUInt())), warnings);
    }

    static ForwardChannel toUnixSocket(GuestLogin login, Consumer<String> warnings) {
        return new ForwardChannel(login, open -> List.of(open.getString()), warnings);
    }

    @Override
    protected OpenFuture doInit(Buffer buffer) {
        List<String> target = targetParser.apply(buffer);
        OpenFuture opened = new DefaultOpenFuture(this, futureLock);
        Background.shared().run("ssh-forward", () -> forward(target, opened));
        return opened;
    }

    private void forward(List<String> target, OpenFuture opened) {
        try (GuestStream stream = login.connect(target)) {
            signalChannelOpenSuccess();
            opened.setOpened();
            forwardInputTo(stream.session());
            OutputStream data = dataStream();
            stream.copyTo(data);
            endData(data);
            var unused = stream.awaitExit();
            close(false);
        } catch (IOException e) {
            if (opened.isOpened()) {
                close(false); // Either end may reset a connection.
                return;
            }
            warnings.accept(e.getMessage());
            opened.setException(
                    new SshChannelOpenException(getChannelId(), SshConstants.SSH_OPEN_CONNECT_FAILED, e.getMessage()));
            close(true);
        }
    }

    @Override
    void fail(String message) {
        if (!isClosing()) {
            warnings.accept(message);
        }
        close(false);
    }
}
