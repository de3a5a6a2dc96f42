package dev.stardust.chaos.jvm;

import ch.qos.logback.classic.Logger;
import ch.qos.logback.classic.encoder.PatternLayoutEncoder;
import ch.qos.logback.classic.spi.ILoggingEvent;
import ch.qos.logback.core.Appender;
import ch.qos.logback.core.FileAppender;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.slf4j.LoggerFactory;

/** Sends the log of this JVM to a file instead of the test's output, until it is closed. */
final class NodeLog implements AutoCloseable {
    private final Logger root = (Logger) LoggerFactory.getLogger(Logger.ROOT_LOGGER_NAME);
    private final List<Appender<ILoggingEvent>> consoles = new ArrayList<>();
    private final FileAppender<ILoggingEvent> file = new FileAppender<>();

    NodeLog(Path path) {
        PatternLayoutEncoder encoder = new PatternLayoutEncoder();
        encoder.setContext(root.getLoggerContext());
        encoder.setPattern("%d{HH:mm:ss.SSS} %-5level %logger{0} [%thread] %msg%n");
        encoder.start();
        file.setContext(root.getLoggerContext());
        file.setEncoder(encoder);
        file.setFile(path.toString());
        file.start();
        root.iteratorForAppenders().forEachRemaining(consoles::add);
        consoles.removeIf(FileAppender.class::isInstance);
        consoles.forEach(root::detachAppender);
        root.addAppender(file);
    }

    @Override
    public void close() {
        root.detachAppender(file);
        file.stop();
        consoles.forEach(root::addAppender);
    }
}
