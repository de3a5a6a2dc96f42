package dev.stardust.ops.cli.context;

import java.io.PrintStream;
import me.tongfei.progressbar.ConsoleProgressBarConsumer;
import me.tongfei.progressbar.ProgressBar;
import me.tongfei.progressbar.ProgressBarBuilder;
import me.tongfei.progressbar.ProgressBarStyle;

/** A progress bar that counts bytes. It appears only on a terminal, and only once there is progress to show. */
public final class ByteProgress implements AutoCloseable {
    private final String label;
    private final boolean shown = Terminal.interactive();
    /** Progress may be reported by threads that have no context. */
    private final CliContext context = CliContext.current();

    private ProgressBar bar;

    private ByteProgress(String label) {
        this.label = label;
    }

    public static ByteProgress of(String label) {
        return new ByteProgress(label);
    }

    /** Updates the bar. {@code totalBytes} is 0 while the total is unknown. */
    public void to(long doneBytes, long totalBytes) {
        if (!shown || Math.max(doneBytes, totalBytes) == 0) {
            return;
        }
        if (bar == null) {
            ProgressBarBuilder builder = new ProgressBarBuilder()
                    .setTaskName(label)
                    .setInitialMax(totalBytes > 0 ? totalBytes : -1)
                    .setUnit(" MiB", 1 << 20)
                    .setStyle(ProgressBarStyle.ASCII);
            if (!context.ownsProcess()) {
                PrintStream err = context.err();
                builder.setConsumer(new ConsoleProgressBarConsumer(err));
            }
            bar = builder.build();
        }
        bar.stepTo(doneBytes);
    }

    @Override
    public void close() {
        if (bar != null) {
            bar.close();
        }
    }
}
