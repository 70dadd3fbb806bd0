package shoal.verticles.document;

import java.io.ByteArrayInputStream;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import javax.xml.stream.XMLInputFactory;
import javax.xml.stream.XMLStreamException;
import javax.xml.stream.XMLStreamReader;
import shoal.codec.base.MalformedException;

/** An element of a Word document's XML. Names have no namespace, since the strict and the transitional format differ only there. */
record WordPart(String name, Map<String, String> attributes, List<WordPart> children, StringBuilder text) {
    static final WordPart NONE = new WordPart("", Map.of(), List.of(), new StringBuilder());

    /** @throws MalformedException if it is no XML */
    static WordPart parse(byte[] xml) {
        XMLInputFactory factory = XMLInputFactory.newDefaultFactory();
        factory.setProperty(XMLInputFactory.SUPPORT_DTD, false);
        factory.setProperty(XMLInputFactory.IS_SUPPORTING_EXTERNAL_ENTITIES, false);
        try {
            XMLStreamReader in = factory.createXMLStreamReader(new ByteArrayInputStream(xml));
            in.nextTag();
            return read(in);
        } catch (XMLStreamException broken) {
            throw new MalformedException("a part of the Word document is no XML", broken);
        }
    }

    private static WordPart read(XMLStreamReader in) throws XMLStreamException {
        var attributes = new HashMap<String, String>();
        for (int i = 0; i < in.getAttributeCount(); i++) {
            attributes.put(in.getAttributeLocalName(i), in.getAttributeValue(i).intern());
        }
        var part = new WordPart(in.getLocalName(), Map.copyOf(attributes), new ArrayList<>(), new StringBuilder(0));
        while (in.next() != XMLStreamReader.END_ELEMENT) {
            if (in.isStartElement()) {
                part.children.add(read(in));
            } else if (in.isCharacters()) {
                part.text.append(in.getText());
            }
        }
        return part;
    }

    boolean exists() {
        return !name.isEmpty();
    }

    /** The first child of each name in turn, or {@link #NONE}. */
    WordPart at(String... path) {
        WordPart found = this;
        for (String step : path) {
            found = found.children.stream()
                    .filter(child -> child.name.equals(step))
                    .findFirst()
                    .orElse(NONE);
        }
        return found;
    }

    /** The outermost descendants of this name. */
    Stream<WordPart> all(String wanted) {
        return children.stream().flatMap(child -> child.name.equals(wanted) ? Stream.of(child) : child.all(wanted));
    }

    boolean has(String descendant) {
        return all(descendant).findAny().isPresent();
    }

    Map<String, WordPart> index(String wanted, String attribute) {
        return all(wanted).collect(Collectors.toMap(each -> each.get(attribute), each -> each, (first, _) -> first));
    }

    String get(String attribute) {
        return attributes.getOrDefault(attribute, "");
    }

    String value() {
        return get("val");
    }

    int number(int otherwise) {
        return value().matches("\\d{1,6}") ? Integer.parseInt(value()) : otherwise;
    }

    boolean isOn() {
        return exists() && !value().matches("0|false|off");
    }
}
