import type { ComponentChildren, VNode } from 'preact';
import { useEffect, useMemo, useState } from 'preact/hooks';
import type { Value } from '../../api/keys.ts';
import type { Bytes } from '../../base/bytes.ts';
import { formatBytes, formatDuration } from '../../base/format.ts';
import { Facts } from '../../parts/layout.tsx';
import {
  type Form,
  formsOf,
  hexDump,
  imageTypeOf,
  indentJson,
  readableText,
  withVisibleControls,
} from './value-forms.ts';

const dumpedBytes = 4096;
const shownLetters = 100_000;

interface Props {
  readonly value: Value;
  /** The name of a download. */
  readonly name: string;
  /** More buttons. */
  readonly children?: ComponentChildren;
}

export function ValueView({ value, name, children }: Props): VNode {
  const { bytes, contentType, version, expiresAtMs } = value;
  const forms = useMemo(() => formsOf(value), [version]);
  const [chosen, choose] = useState<Form | undefined>(undefined);
  const form = forms.find((each) => each === chosen) ?? forms[0] ?? 'Bytes';
  const content = useMemo(() => <Content value={value} form={form} />, [version, form]);
  const download = useObjectUrl(value, 'application/octet-stream');
  const leftMs = expiresAtMs === undefined ? undefined : expiresAtMs - Date.now();
  const expires = leftMs === undefined ? 'never' : leftMs > 0 ? `in ${formatDuration(leftMs)}` : 'now';
  return (
    <div class="value">
      <Facts
        of={{
          Type: contentType,
          Size: formatBytes(bytes.length),
          Expires: (
            <span title={expiresAtMs === undefined ? undefined : new Date(expiresAtMs).toLocaleString()}>
              {expires}
            </span>
          ),
          Version: <span class="mono">{version}</span>,
        }}
      />
      <div class="viewer">
        <div class="row">
          <div class="segments" role="group" aria-label="Show as">
            {forms.map((each) => (
              <button key={each} type="button" aria-pressed={each === form} onClick={() => choose(each)}>
                {each}
              </button>
            ))}
          </div>
          <a class="push" href={download} download={name}>
            Download
          </a>
          {children}
        </div>
        {content}
      </div>
    </div>
  );
}

function Content({ value, form }: { readonly value: Value; readonly form: Form }): VNode {
  const { bytes } = value;
  if (bytes.length === 0) return <p class="body muted">The value is empty.</p>;
  if (form === 'Image') return <Image value={value} />;
  const { shown, isCut } = form === 'Bytes' ? dumpOf(bytes) : textIn(value, form);
  return (
    <>
      <pre class={form === 'Bytes' ? '' : 'wrapped'} tabIndex={0} role="region" aria-label={`Value ${value.version}`}>
        {shown}
      </pre>
      {isCut && <p class="body muted">This is the beginning. The download has the whole value.</p>}
    </>
  );
}

interface Shown {
  readonly shown: ComponentChildren;
  readonly isCut: boolean;
}

function dumpOf(bytes: Bytes): Shown {
  return { shown: hexDump(bytes.subarray(0, dumpedBytes)), isCut: bytes.length > dumpedBytes };
}

function textIn(value: Value, form: Form): Shown {
  const text = readableText(value) ?? '';
  if (form === 'Text')
    return { shown: withVisibleControls(text.slice(0, shownLetters)), isCut: text.length > shownLetters };
  const pieces = indentJson(text).map((piece) =>
    piece.kind === 'plain' ? piece.text : <span class={piece.kind}>{piece.text}</span>,
  );
  return { shown: pieces, isCut: false };
}

function Image({ value }: { readonly value: Value }): VNode {
  const url = useObjectUrl(value, imageTypeOf(value.contentType) ?? '');
  const [broken, setBroken] = useState<string | undefined>(undefined);
  if (broken === url) return <p class="body muted">These bytes are not an image of this type.</p>;
  return (
    <div class="image">
      <img src={url} alt="The stored value" onError={() => setBroken(url)} />
    </div>
  );
}

/** @param type never the stored type as it is: a blob's URL has the origin of this page */
function useObjectUrl({ bytes, version }: Value, type: string): string {
  const url = useMemo(() => URL.createObjectURL(new Blob([bytes], { type })), [version, type]);
  useEffect(() => () => URL.revokeObjectURL(url), [url]);
  return url;
}
