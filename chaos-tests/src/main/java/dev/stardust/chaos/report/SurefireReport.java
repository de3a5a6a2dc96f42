package dev.stardust.chaos.report;

import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import javax.xml.stream.XMLInputFactory;
import javax.xml.stream.XMLStreamConstants;
import javax.xml.stream.XMLStreamException;
import javax.xml.stream.XMLStreamReader;

/**
 * The results of one test class, as Surefire reports them.
 *
 * @param seconds includes the set-up of the class
 */
record SurefireReport(String type, double seconds, List<TestCase> cases) {
    /** How one test ended. */
    enum Outcome {
        PASSED,
        FAILED,
        SKIPPED
    }

    /**
     * One test.
     *
     * @param message the reason of the first failure or of the skip
     * @param details the stack trace and the output that belong to the message
     */
    record TestCase(String type, String method, Outcome outcome, String message, String details) {}

    static SurefireReport read(Path file) throws IOException {
        XMLInputFactory factory = XMLInputFactory.newInstance();
        factory.setProperty(XMLInputFactory.SUPPORT_DTD, false);
        try (InputStream in = Files.newInputStream(file)) {
            XMLStreamReader xml = factory.createXMLStreamReader(in);
            xml.nextTag();
            String type = attribute(xml, "name");
            String time = attribute(xml, "time").replace(",", "");
            List<TestCase> cases = new ArrayList<>();
            while (xml.hasNext()) {
                if (xml.next() == XMLStreamConstants.START_ELEMENT
                        && xml.getLocalName().equals("testcase")) {
                    cases.add(testCase(xml));
                }
            }
            return new SurefireReport(type, time.isEmpty() ? 0 : Double.parseDouble(time), cases);
        } catch (XMLStreamException | NumberFormatException e) {
            throw new IOException(file + " is damaged: " + e.getMessage(), e);
        }
    }

    private static TestCase testCase(XMLStreamReader xml) throws XMLStreamException {
        TestCase test = new TestCase(attribute(xml, "classname"), attribute(xml, "name"), Outcome.PASSED, "", "");
        while (xml.nextTag() == XMLStreamConstants.START_ELEMENT) {
            Outcome outcome =
                    switch (xml.getLocalName()) {
                        case "failure", "error" -> Outcome.FAILED;
                        case "skipped" -> Outcome.SKIPPED;
                        default -> Outcome.PASSED;
                    };
            String message = attribute(xml, "message");
            String details = allText(xml);
            if (outcome != Outcome.PASSED && test.outcome() == Outcome.PASSED) {
                test = new TestCase(test.type(), test.method(), outcome, message, details);
            }
        }
        return test;
    }

    /** Reads to the end of the current element, and returns its text and that of its children. */
    private static String allText(XMLStreamReader xml) throws XMLStreamException {
        StringBuilder text = new StringBuilder();
        int depth = 1;
        while (depth > 0) {
            switch (xml.next()) {
                case XMLStreamConstants.START_ELEMENT -> depth++;
                case XMLStreamConstants.END_ELEMENT -> depth--;
                default -> text.append(xml.hasText() ? xml.getText() : "");
            }
        }
        return text.toString();
    }

    private static String attribute(XMLStreamReader xml, String name) {
        return Objects.requireNonNullElse(xml.getAttributeValue(null, name), "");
    }
}
