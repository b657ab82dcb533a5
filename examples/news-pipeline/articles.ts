// The sample articles, in order of publication. `html` is a fragment of the web page that the feeds link to.
export interface Article {
  readonly subject: string;
  readonly title: string;
  readonly html: string;
}

export const ARTICLES: readonly Article[] = [
  {
    subject: 'railways',
    title: 'Night trains are back',
    html: '<p>After twenty years a <b>sleeper</b> leaves for the coast again.</p><script>track()</script>',
  },
  {
    subject: 'gardens',
    title: 'Beans &amp; maize share a bed',
    html: '<p>The maize holds the beans, and the beans feed the maize.</p>',
  },
  {
    subject: 'railways',
    title: 'The last signal box of the valley',
    html: '<p>Its forty levers are moved by hand, &quot;and will be&quot;, says the signaller.</p>',
  },
  {
    subject: 'astronomy',
    title: 'A comet for early risers',
    html: '<p>Look low in the east,\n   half an hour before sunrise.</p>',
  },
  {
    subject: 'gardens',
    title: 'Why moss is not the enemy',
    html: '<style>p { margin: 0 }</style><p>It keeps water, and asks for nothing.</p>',
  },
  {
    subject: 'railways',
    title: 'A timetable drawn in 1912',
    html: '<p>Each train is a line; where two lines cross, two trains meet.</p>',
  },
  {
    subject: 'astronomy',
    title: 'Saturn shows its rings from the side',
    html: '<p>For some weeks they are as thin as a hair.</p>',
  },
  {
    subject: 'gardens',
    title: 'Pears on a north wall',
    html: '<p>Old sorts ripen there, if they are pruned in summer.</p>',
  },
];

/** The subjects of each feed. They overlap, so the same article appears in more than one feed. */
export const FEEDS: Readonly<Record<string, readonly string[]>> = {
  'iron-road': ['railways'],
  'green-thumb': ['gardens'],
  'morning-mail': ['railways', 'gardens', 'astronomy'],
};
